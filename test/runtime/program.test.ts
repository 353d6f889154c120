import t from 'tap'
import { outputOf } from '../../runtime/program.ts'

t.test('the output counts even if the program fails, and a missing program has none', async (t) => {
  t.equal(await outputOf('sh', '-c', 'echo degraded; echo noise >&2; exit 1'), 'degraded')
  t.equal(await outputOf(`${t.testdir()}/missing`), '')
})
