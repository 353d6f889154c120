import t from 'tap'
import { Watchers } from '../../../consensus/replica/watchers.ts'

function watching(...prefixes: string[]) {
  const called: string[] = []
  const watchers = new Watchers((error) => {
    throw error
  })
  const stops = prefixes.map((prefix) =>
    watchers.watch({ kind: 'prefix', prefix }, () => called.push(prefix)),
  )
  return {
    stops,
    notify(...keys: string[]) {
      called.length = 0
      watchers.notify({ keys, ranges: [], sessions: false })
      return [...called].sort()
    },
  }
}

t.test('a changed key concerns who watches a beginning of it, once', (t) => {
  const { notify, stops } = watching('', 'a', 'a', 'a/b', 'b')
  t.same(notify('a/b'), ['', 'a', 'a', 'a/b'])
  t.same(notify('a/b', 'a/c'), ['', 'a', 'a', 'a/b'])
  t.same(notify('a'), ['', 'a', 'a'])
  stops[1]?.()
  stops[1]?.()
  t.same(notify('a/b'), ['', 'a', 'a/b'], 'a watch ends once')
  stops[0]?.()
  stops[2]?.()
  t.same(notify('a/b'), ['a/b'])
  t.end()
})

t.test('a long key keeps the node no longer than a short one', (t) => {
  const { notify } = watching('a/', 'x')
  // This would take minutes if every prefix of the key were looked up.
  t.same(notify('x'.repeat(400_000)), ['x'])
  t.end()
})

t.test('thousands of changed keys concern the same watchers as a few', async (t) => {
  const keys = Array.from({ length: 3000 }, (_, i) => `k/${i}`)
  t.same(watching('', 'a', 'k/29', 'k/3000', 'k/999', 'z').notify(...keys), ['', 'k/29', 'k/999'])
  const watchers = new Watchers(() => {})
  const called: string[] = []
  for (const key of ['k/', 'k/0', 'k/999', 'z']) watchers.watch({ kind: 'key', key }, () => called.push(key))
  watchers.notify({ keys, ranges: [], sessions: false })
  t.same(called, ['k/0', 'k/999'])
})
