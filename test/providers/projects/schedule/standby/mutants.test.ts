// @long: run by `npm run test:long`

import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import t from 'tap'
import { mutate } from '../../../../sim/mutant-runs.ts'
import { CONFIRMING_MUTANTS } from './confirming-mutants.ts'
import { STANDBY_MUTANTS, type StandbyMutant } from './mutants.ts'
import { StandbySimulation, TwoHostSimulation } from './simulation.ts'

const SCHEDULE = new URL('../../../../../providers/projects/schedule/', import.meta.url)
const SOUND = { StandbySimulation, TwoHostSimulation }
const SEEDS_MAX = 400

/** Loads the simulation and the scheduler once more, with a bug. The query keeps these modules apart from the sound ones. */
async function simulationWith(
  mutant: StandbyMutant,
  query: string,
): Promise<typeof import('./simulation.ts')> {
  const file = new URL(mutant.file, SCHEDULE)
  const source = mutate(mutant.sentence, mutant, readFileSync(file, 'utf8'))
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context)
      return /\/projects\/(schedule\/|groups\/|confirmation\/|model\/pooled)/.test(found.url)
        ? { ...found, url: found.url + query }
        : found
    },
    load: (url, context, next) =>
      url === file.href + query
        ? { format: 'module-typescript', source, shortCircuit: true }
        : next(url, context),
  })
  return import(`./simulation.ts${query}`).finally(() => hooks.deregister())
}

t.setTimeout(600_000)

t.test('the simulation finds each bug that is put into the scheduler', { timeout: 600_000 }, async (t) => {
  for (const [index, mutant] of [...STANDBY_MUTANTS, ...CONFIRMING_MUTANTS].entries()) {
    const { simulation = 'StandbySimulation' } = mutant
    const flawed = await simulationWith(mutant, `?${index}`)
    let found: string | null = null
    for (let seed = mutant.seed; found === null && seed < mutant.seed + SEEDS_MAX; seed++) {
      const violation = new flawed[simulation](seed).run()
      // A seed that also fails without the bug has found something else.
      if (violation !== null && new SOUND[simulation](seed).run() === null)
        found = `seed ${seed}: ${violation.split('\n', 1)[0]}`
    }
    t.ok(found, `${mutant.sentence}: ${found}`)
  }
})
