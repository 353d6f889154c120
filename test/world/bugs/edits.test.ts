import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'
import { bugsIn } from './hunt.ts'

t.test('each bug still fits the source, and its scene has a file', async (t) => {
  const bugs = [...(await bugsIn('BUGS')), ...(await bugsIn('MENDS'))]
  const outdated = bugs.filter(
    ({ edits, scene: [file] }) =>
      !existsSync(`test/world/${file}`) ||
      edits.some(({ file, from }) => readFileSync(file, 'utf8').split(from).length !== 2),
  )
  t.ok(bugs.length > 0)
  t.strictSame(
    outdated.map(({ sentence }) => sentence),
    [],
  )
})
