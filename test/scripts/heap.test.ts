import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { loadMeter } from '../../scripts/program/heap.ts'

/** Runs a module in a process of its own, because V8's flags are global. A flag that V8 does not know shows in `stderr`. */
function run(text: string, ...flags: string[]): Promise<{ stdout: string; stderr: string }> {
  const imports = `
    import v8 from 'node:v8'
    import { followLoad, withoutBaselineAfter } from '${import.meta.resolve('../../scripts/program/heap.ts')}'`
  const args = [...flags, '--input-type=module', '--eval', `${imports}\n${text}`]
  return promisify(execFile)(process.execPath, args, { env: {}, timeout: 25_000 })
}

t.test('a process is busy soon after a load begins, and rests half a minute after it', async (t) => {
  const isBusy = loadMeter()
  t.equal(isBusy(180_000, 3_420_000), false, 'an hour of heartbeats')
  t.equal(isBusy(100, 0), false, 'one collection')
  t.equal(isBusy(100, 0), true)
  t.equal(isBusy(3_600_000, 0), true)
  t.equal(isBusy(0, 29_900), true)
  t.equal(isBusy(0, 200), false)
})

t.test('this V8 shrinks the heap at rest, and has its defaults again under load', async (t) => {
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises'
    const youngMib = () => v8.getHeapSpaceStatistics().find((each) => each.space_name === 'new_space').space_size / 2 ** 20
    const heapMib = () => v8.getHeapStatistics().total_physical_size / 2 ** 20
    const objects = (length) => Array.from({ length }, () => ({}))
    followLoad()
    const busyTag = v8.cachedDataVersionTag()
    globalThis.garbage = objects(1_000_000)
    gc()
    const fullMib = heapMib()
    while (v8.cachedDataVersionTag() === busyTag) await sleep(50)
    globalThis.garbage = null
    for (globalThis.kept = []; heapMib() > fullMib / 2 || youngMib() > 4; await sleep(50)) kept.push(objects(2000))
    while (youngMib() < 16 || v8.cachedDataVersionTag() !== busyTag) await sleep(0, objects(100_000))
    console.log('done')`
  t.same(await run(program, '--max-semi-space-size=8', '--no-memory-reducer', '--expose-gc'), {
    stdout: 'done\n',
    stderr: '',
  })
})

t.test('code caches are accepted although the baseline compiler is off', async (t) => {
  const program = `
    import { Script } from 'node:vm'
    const cachedData = new Script('1').createCachedData()
    const isRejected = (filename) => new Script('1', { filename, cachedData }).cachedDataRejected
    console.log(withoutBaselineAfter(() => isRejected('a')), isRejected('b'), withoutBaselineAfter(() => isRejected('c')))`
  t.same(await run(program), { stdout: 'false true false\n', stderr: '' })
})
