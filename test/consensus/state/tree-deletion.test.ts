import { createHash } from 'node:crypto'
import t from 'tap'
import { deleteUserTree } from '../../../agent/http/consul/store/user-trees.ts'
import type { KvOperation } from '../../../consensus/state/types.ts'
import { seededRandom } from '../../seeded-random.ts'
import { bytes, Machine } from './machine.ts'

// Members of several versions apply one log. So the digests are those of version 0.1.0, which deleted key by key.

function digest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16)
}

t.test(
  'transactions with trees give the results and the order of changes that they always gave',
  async (t) => {
    const random = seededRandom(1)
    const below = (limit: number) => Math.floor(random() * limit)
    const word = (length: number) => Array.from({ length }, () => 'ab\xff'[below(3)]).join('')
    const operation = (): KvOperation => {
      const verb = (['delete-tree', 'get-tree', 'delete', 'get-or-empty'] as const)[below(10)]
      if (verb !== undefined) return { verb, key: word(below(4)) }
      return { verb: 'set', key: word(1 + below(3)), value: bytes(word(1)), flags: 0n }
    }
    const m = new Machine()
    const seen = Array.from({ length: 1000 }, () => {
      const { transaction } = m.apply({ type: 'kv.txn', operations: Array.from({ length: 12 }, operation) })
      const entries = [...(transaction?.results ?? []), ...m.state.kvList('')]
      const shown = entries.map(({ key, createIndex, modifyIndex }) => [key, createIndex, modifyIndex])
      return [shown, [...m.changes.keys], m.state.kvPrefixIndex(word(2))]
    })
    t.equal(digest(seen), '71fdc47350def390')
  },
)

t.test('a large tree leaves the tombstones that it always left', async (t) => {
  const m = new Machine()
  const keys = Array.from({ length: 70_000 }, (_, i) => `${i < 15_000 ? 'a' : 'b'}${100_000 + i}`)
  for (const key of keys) m.apply({ type: 'kv.set', key, value: new Uint8Array(), flags: 0n })
  m.apply({ type: 'kv.deleteTree', prefix: 'a' })
  m.apply({ type: 'kv.txn', operations: [{ verb: 'delete-tree', key: 'b' }] })
  m.set('later', '')
  t.equal(m.state.kvList('').length, 1)
  t.equal(digest(keys.map((key) => m.state.kvPrefixIndex(key))), 'ffdb3d4bc5d477b2')
})

t.test('a large tree goes without a look at each of its keys', async (t) => {
  const tree = { verb: 'delete-tree', key: 'tree/' } as const
  const again = { verb: 'set', key: 'tree/120000', value: bytes('again'), flags: 0n } as const
  const ways: Record<string, (m: Machine) => unknown> = {
    alone: (m) => m.apply({ type: 'kv.deleteTree', prefix: 'tree/' }),
    'in a transaction': (m) => m.apply({ type: 'kv.txn', operations: [tree, again] }),
    'rolled back': (m) => m.apply({ type: 'kv.txn', operations: [tree, { verb: 'get', key: 'none' }] }),
    'with all keys of users': (m) => m.apply({ type: 'kv.txn', operations: deleteUserTree(m.state, '') }),
    'by a restore': (m) => {
      m.apply({ type: 'restore.begin', id: 'r' })
      m.apply({ type: 'restore.commit', id: 'r', parts: 0, crc: 0 })
    },
  }
  for (const [way, remove] of Object.entries(ways)) {
    const m = new Machine()
    const write = { verb: 'set', value: bytes(''), flags: 0n } as const
    const operations = Array.from({ length: 20_000 }, (_, i) => ({ ...write, key: `tree/${110_000 + i}` }))
    m.apply({ type: 'kv.txn', operations })
    let looks = 0
    for (const entry of m.state.kvList('')) {
      const { key } = entry
      Object.defineProperty(entry, 'key', { get: () => ++looks && key })
    }
    remove(m)
    t.equal(m.state.size.keys, { 'rolled back': 20_000, 'in a transaction': 1 }[way] ?? 0, way)
    t.ok(looks < 1000, `${way}: ${looks} looks`)
  }
})

t.test('the trees of a transaction count towards its bound as they always did', async (t) => {
  const m = new Machine()
  const write = { verb: 'set', value: bytes(''), flags: 0n } as const
  const keys = Array.from({ length: 10_000 }, (_, i) => `${i < 4000 ? 'ta' : 'tb'}${i}`)
  m.apply({ type: 'kv.txn', operations: keys.map((key) => ({ ...write, key })) })
  const tree = (key: string) => ({ verb: 'delete-tree', key }) as const
  // 4,000 + 1, 10,000 + 4,000, and then 10,000 + 1 changed keys for each: the 99th of those is too much.
  const first = [
    { ...write, key: 'ta0' },
    tree('ta'),
    tree('t'),
    { ...write, key: 'tb4000' },
    { ...write, key: 'tc' },
  ]
  const { transaction } = m.apply({
    type: 'kv.txn',
    operations: [...first, ...Array(120).fill(tree('none'))],
  })
  t.same(transaction?.errors, [{ operation: 103, what: 'the transaction looks at more than 1000000 keys' }])
})
