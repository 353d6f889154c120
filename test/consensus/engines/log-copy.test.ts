import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { NO_TERM } from '../../../consensus/etcd/layout.ts'
import { LogCopy } from '../../../consensus/etcd/log-copy.ts'
import { Watchers } from '../../../consensus/replica/watchers.ts'
import { encodeRecord } from '../../../consensus/state/codec.ts'
import { ACCESS_PREFIX } from '../../../consensus/state/keys.ts'
import { StateMachine } from '../../../consensus/state/state-machine.ts'
import { safety } from '../../safety.ts'
import { set } from '../cluster.ts'

/** A copy in term 2, at revision 10 and index 100. */
function scene() {
  const indexes: (number | null)[] = []
  const copy = new LogCopy({
    watchers: new Watchers(() => {}),
    onEntry: (_key, _entry, result) => indexes.push(result?.index ?? null),
    onReplaced() {},
  })
  const state = new StateMachine()
  state.skip(100)
  const position = { clusterId: 'c', era: 1, generation: 0, revision: 10, count: 1 }
  copy.replace({ state, position, group: { ...copy.group, term: 2 } })
  const store = (revision: number, value: Uint8Array) => copy.apply({ key: 'k', value, revision, version: 1 })
  return { copy, indexes, store }
}

function command(sequence: number, conditions = {}, key = `k${sequence}`): Uint8Array {
  const record = { origin: 'o', sequence, acknowledged: 1, at: 0, command: set(key, 'v') }
  return encodeRecord({ kind: 'command', ...conditions, record })
}

const batch = (...entries: Uint8Array[]): Uint8Array => encodeRecord({ kind: 'batch', entries })

t.test('each command of a batch has its index, is void in another term, and is applied once', async (t) => {
  const { copy, indexes, store } = scene()
  store(12, batch(command(1), command(2, { term: 1 }), command(1), command(3, { term: 2 })))
  store(13, command(4))
  t.strictSame(indexes, [102, null, 102, 105, 106])
  t.match(copy.state.kvList(''), [{ key: 'k1' }, { key: 'k3' }, { key: 'k4' }])
  t.equal(copy.tail.entries, 5)
})

t.test('a guarded command counts only while the log takes batches and has no newer rules', async (t) => {
  const { indexes, store } = scene()
  const guarded = (sequence: number, rulesIndex: number) => command(sequence, { term: NO_TERM, rulesIndex })
  store(11, guarded(1, 100))
  store(12, encodeRecord({ kind: 'allowBatches' }))
  store(
    13,
    batch(
      guarded(2, 101),
      guarded(3, 102),
      command(4, {}, `${ACCESS_PREFIX}x`),
      guarded(5, 104),
      guarded(6, 105),
    ),
  )
  store(14, encodeRecord({ kind: 'cut', keepsBatches: true }))
  store(15, guarded(7, 105))
  store(16, encodeRecord({ kind: 'cut' }))
  store(17, guarded(8, 110))
  t.strictSame(
    indexes,
    [null, 102, null, 104, 105, null, 107, 108, 109, 110, null],
    safety('no write commits under replaced rules'),
  )
})

t.test('who waits for a revision is not woken by the indexes of an earlier batch', async (t) => {
  const { copy, store } = scene()
  let isReached = false
  void copy.reach(12).then(() => {
    isReached = true
  })
  store(11, batch(command(1), command(2), command(3)))
  await nextTurn()
  t.notOk(isReached, safety('a read waits for every acknowledged write'))
  store(12, command(4))
  await nextTurn()
  t.ok(isReached)
})

t.test('nothing of a batch is applied if a part cannot be read', async (t) => {
  const { copy, store } = scene()
  for (const part of [encodeRecord({ kind: 'unheard of' }), new Uint8Array(2)])
    t.throws(() => store(11, batch(command(1), part)), { code: 'CST_CODEC' })
  t.strictSame([copy.state.appliedIndex, copy.position?.revision], [100, 10])
})
