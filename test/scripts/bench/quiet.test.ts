import { execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { otherWork } from '../../../scripts/bench/quiet/machine.ts'
import { readProcesses, secondsOfOthers } from '../../../scripts/bench/quiet/processes.ts'
import { until } from '../../until.ts'

type Line = [pid: number, name: string, parent: number, own: number, children?: number, start?: number]
const tableOf = (...lines: Line[]) =>
  new Map(
    lines.map(([pid, name, parent, ownSeconds, childSeconds = 0, startTicks = 0]) => [
      pid,
      { name, parent, ownSeconds, childSeconds, startTicks },
    ]),
  )
const INIT: Line = [1, 'init', 0, 5]
const BENCH: Line = [10, 'bench', 1, 1]
const others = (before: Line[], after: Line[]) =>
  Object.fromEntries(secondsOfOthers(tableOf(INIT, BENCH, ...before), tableOf(INIT, BENCH, ...after), 10))
const skip = process.platform !== 'linux' && 'needs Linux'

t.test('only the work of others between the readings counts', async (t) => {
  t.strictSame(
    others(
      [],
      [
        [10, 'bench', 1, 9, 50],
        [11, 'sh', 10, 0],
        [12, 'etcd', 11, 30],
      ],
    ),
    {},
    'descendants',
  )
  t.strictSame(others([], [[1, 'init', 0, 5, 70]]), {}, 'own daemons that init has reaped')
  t.strictSame(others([[20, 'tsc', 1, 100]], [[20, 'tsc', 1, 103]]), { tsc: 3 })
  t.strictSame(others([[20, 'sh', 1, 0, 7]], [[20, 'sh', 1, 0, 11]]), { sh: 4 }, 'begun and ended in between')
  t.strictSame(
    others(
      [
        [20, 'sh', 1, 0],
        [21, 'vi', 20, 900],
      ],
      [[20, 'sh', 1, 0, 902]],
    ),
    { sh: 2 },
    'an old one ends',
  )
  t.strictSame(others([[20, 'tsc', 1, 900]], [[20, 'tsc', 1, 6, 0, 99]]), { tsc: 6 }, 'a pid is used again')
})

t.test('more than a tenth of a core is busy, and the largest consumer is named', async (t) => {
  const used = new Map([
    ['sshd', 1],
    ['tsc', 11],
  ])
  t.match(otherWork(used, 100), { isQuiet: false, text: /took 12 % of one, above all tsc$/ })
  t.match(otherWork(used, 200), { isQuiet: true, text: /took 6 % of one$/ })
})

t.test('a real busy process is read with its parent and its time', { skip }, async (t) => {
  const child = spawn('awk', ['BEGIN { for (i = 0; i < 1e9; i++); }'])
  t.teardown(() => void child.kill())
  const read = () => readProcesses().get(child.pid ?? 0)
  await until(() => (read()?.ownSeconds ?? 0) >= 0.05, { why: 'it has used the processor' })
  t.match(read(), { name: 'awk', parent: process.pid, childSeconds: 0 })
})

t.test('the help of a benchmark needs no quiet machine', { skip }, async (t) => {
  const script = join(t.testdir({ 'a.mjs': 'console.log(process.argv[2])' }), 'a.mjs')
  const main = join(import.meta.dirname, '../../../scripts/bench/quiet/main.ts')
  t.same(await promisify(execFile)(process.execPath, [main, script, '--help']), {
    stdout: '--help\n',
    stderr: '',
  })
})
