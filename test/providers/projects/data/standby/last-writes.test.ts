import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { deliver } from '../../../../../providers/projects/data/standby/last-writes.ts'
import { ShutdownMarks } from '../../../../../providers/projects/data/standby/shutdown-marks.ts'
import { snapshotName } from '../../../../../providers/projects/model/snapshots.ts'
import { Listeners } from '../../../../../runtime/listeners.ts'

const PROJECT = { name: 'shop', homes: [{ node: 'n1' }], standby: { node: 'n2', epochs: [{ number: 2 }] } }
const copyOf = (epoch: number, atMs: number): string =>
  snapshotName({ epoch, atMs, version: 1, kind: 'copy' })
const MARK = { epoch: 2, snapshot: copyOf(2, 50) }

/** The marks of an agent that has booted after a shutdown. `commit` writes its report. */
function afterBoot() {
  const [changes, values] = [new Listeners(), new Map([['shop/n1', { shutdown: MARK }]])]
  const store = { pools: { values }, onChange: (listener) => changes.add(listener) }
  const marks = new ShutdownMarks('n1', { store, onChange: () => {} })
  const commit = (): void => {
    values.set('shop/n1', marks.addTo({}, PROJECT))
    changes.notify()
  }
  return { marks, commit }
}

t.test('the last writes count as sent only once the standby has that snapshot or a later one', async (t) => {
  const isSent = (name: string): Promise<boolean> => {
    const limit = new AbortController()
    const hurry = async () => limit.abort() ?? { snapshots: [{ name }] }
    return deliver(PROJECT, MARK.snapshot, { isAlive: () => true, hurry }, limit.signal)
  }
  const copies = [copyOf(2, 49), copyOf(1, 60), copyOf(2, 50), copyOf(2, 51)]
  t.same(await Promise.all(copies.map(isSent)), [false, false, true, true])
})

t.test('a mark outlasts the boot, but not its epoch', async (t) => {
  const { marks } = afterBoot()
  t.same(marks.addTo({}, PROJECT), { shutdown: MARK })
  t.same(marks.addTo({}, { ...PROJECT, standby: { epochs: [{ number: 3 }] } }), {})
})

t.test(
  'a start under the lease waits until the mark is withdrawn, and any other start needs no quorum',
  async (t) => {
    const { marks, commit } = afterBoot()
    const starting = marks.withdraw('shop', true)
    await marks.withdraw('shop', false)
    t.equal(await Promise.race([starting, turn('waits')]), 'waits')
    commit()
    await t.resolves(starting)
  },
)

t.test('nothing starts between the mark and the boot', async (t) => {
  const { marks } = afterBoot()
  await marks.set(PROJECT, MARK.snapshot)
  await t.rejects(marks.withdraw('shop', false), /shutting down/)
})

t.test('a mark is withdrawn when containers are found running', async (t) => {
  const { marks } = afterBoot()
  await marks.review('shop', async () => [])
  t.same(marks.addTo({}, PROJECT), { shutdown: MARK })
  await marks.review('shop', async () => ['db'])
  t.same(marks.addTo({}, PROJECT), {})
})
