import { pino } from 'pino'
import type { Test } from 'tap'
import { textToKey } from '../../../consensus/client.ts'
import { Follower } from '../../../consensus/records/follower.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import { ReplicatedRecord } from '../../../consensus/records/record.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import { CHANGES_MAX } from '../../../consensus/state/recent-changes.ts'
import { FakeConsensus } from '../../agent/http/fake-consensus.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

const decode = ({ value }: { value: Uint8Array }) => parseLike({ count: 0 }, value)

function store() {
  const client = new FakeConsensus()
  const warnings: string[] = []
  const log = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).key) })
  const put = (key: string, text: string) =>
    client.propose({ type: 'kv.set', key: textToKey(key), value: Buffer.from(text), flags: 0n })
  return { client, log, warnings, put }
}

function counters(t: Test, onChange?: (names: ReadonlySet<string>) => void) {
  const made = store()
  const records = new RecordMap({ prefix: 'c/', decode }, { ...made, onChange })
  t.teardown(() => records.stop())
  return { ...made, records, shown: () => Object.fromEntries(records.values) }
}

t.test('a map has the records of the start, and hears only of what changes', async (t) => {
  const heard: string[][] = []
  const { client, records, put, shown } = counters(t, (names) => heard.push([...names]))
  await put('c/a', '{"count":1,"later":true}')
  await records.start()
  t.same(shown(), { a: { count: 1, later: true } })
  await put('cc/a', '{"count":9}')
  await records.at('grün').write({ count: 2 }, {})
  await until(() => records.values.has('grün'))
  await client.propose({ type: 'kv.delete', key: 'c/a' })
  await until(() => !records.values.has('a'))
  t.same([shown(), heard], [{ grün: { count: 2 } }, [['a'], ['grün'], ['a']]])
  await records.stop()
  t.equal(client.watching, 0)
})

t.test('a value of another form counts as missing, and is logged once', async (t) => {
  const { records, put, shown, warnings } = counters(t)
  for (const text of ['{"count":1}', '{"count":"1"}', 'null', '{']) {
    await put('c/a', text)
    await records.refresh('stale')
  }
  t.same([shown(), [...records.unreadable], warnings], [{}, ['a'], ['c/a']])
  await put('c/a', '{"count":2}')
  await records.refresh('stale')
  t.same([shown(), [...records.unreadable]], [{ a: { count: 2 } }, []])
})

t.test('a map catches up with many changes, and with more than the state remembers', async (t) => {
  const { client, records, put } = counters(t)
  await records.refresh('stale')
  for (let count = 0; count < 1500; count++) await records.at(`n${count}`).write({ count }, {})
  await records.refresh('stale')
  t.equal(records.values.size, 1500)
  await client.propose({ type: 'kv.delete', key: 'c/n0' })
  await put('c/n1', '{"count":-1}')
  for (let i = 0; i <= CHANGES_MAX; i++) await put('other', '')
  await records.refresh('stale')
  t.same([records.values.size, records.values.get('n1')], [1499, { count: -1 }])
})

t.test('a listener that throws hears the change again, and costs one warning', async (t) => {
  const heard: string[] = []
  const { records, put, warnings } = counters(t, (names) => {
    if (heard.push(...names) < 3) throw new Error('not now')
  })
  await put('c/a', '{"count":1}')
  await records.start()
  await until(() => heard.length === 3)
  t.same([heard, warnings.length], [['a', 'a', 'a'], 1])
})

t.test('a follower that needs a leader starts without one, and waits quietly', async (t) => {
  const { client, log, warnings } = store()
  const { leader } = client
  client.leader = null
  const taken: boolean[] = []
  const follower = new Follower(
    { selector: { kind: 'key', key: 'a' }, consistency: 'default' },
    { client, log, take: (_, isCurrent) => void taken.push(isCurrent) },
  )
  t.teardown(() => follower.stop())
  await follower.start()
  await until(() => client.reads.length > 1)
  t.same(taken, [])
  client.leader = leader
  await until(() => taken.length > 0)
  t.same([taken, warnings], [[true], []])
})

t.test('updates that race lose nothing, and give up after ten attempts', async (t) => {
  const { client, put } = store()
  const record = new ReplicatedRecord({ key: 'a', decode }, { client })
  const raise = () => record.update(({ value }) => ({ count: (value?.count ?? 0) + 1 }), {})
  t.same(await Promise.all([raise(), raise(), raise()]), [true, true, true])
  const before = await record.read('stale', {})
  t.same(before.value, { count: 3 })
  t.ok(await record.update(() => undefined, {}))
  t.same(await record.read('stale', {}), before, 'undefined writes nothing')
  let attempts = 0
  const overtaken = async () => {
    await put('a', `{"count":${++attempts}}`)
    return { count: 0 }
  }
  t.notOk(await record.update(overtaken, {}))
  t.same((await record.read('stale', {})).value, { count: 10 })
})

t.test('a transaction changes or deletes a record together with other keys, or not at all', async (t) => {
  const { records, put, shown } = counters(t)
  const record = records.at('a')
  await put('c/b', '{"count":0}')
  const needsNoB = [{ verb: 'check-not-exists', key: 'c/b' }] as const
  t.equal(await record.transact(() => ({ value: { count: 9 }, operations: needsNoB }), {}), undefined)
  t.equal(await record.transact(() => undefined, {}), null)
  const raced = await record.transact(async (old) => {
    if (old === null) await put('c/a', '{"count":5}')
    return { value: { count: (old?.count ?? 0) + 1 }, operations: [] }
  }, {})
  t.same(raced, { count: 6 }, 'it starts again after a lost race')
  t.equal(
    await record.transact(() => ({ value: null, operations: [{ verb: 'delete', key: 'c/b' }] }), {}),
    null,
  )
  await records.refresh('stale')
  t.same(shown(), {})
})
