// @long: run by `npm run test:long`

import t from 'tap'
import { judgeAll } from './mutant-runs.ts'
import { quickMutants } from './mutants/all.ts'

/** Processes at a time. */
const AT_ONCE = 2

t.setTimeout(400_000)

t.test('every bug put into the sources is found', async (t) => {
  t.setTimeout(380_000)
  let judged = 0
  await judgeAll(quickMutants, AT_ONCE, ({ mutant, found, how, output }) => {
    judged++
    const { name, catalogue, sentence, foundBy } = mutant
    t.ok(found, `${name} ${catalogue}: ${sentence}: ${how.slice(0, 160)}`, {
      output: output.slice(-2000),
      foundBy,
    })
    if (!('test' in foundBy)) t.match(output, `--mutant ${name}`, 'and it says how to replay it')
  })
  t.equal(judged, quickMutants.length)
})
