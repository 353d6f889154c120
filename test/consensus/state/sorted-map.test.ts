import assert from 'node:assert/strict'
import t from 'tap'
import type { KeyRange } from '../../../consensus/state/key-range.ts'
import { SortedMap } from '../../../consensus/state/sorted-map.ts'
import { seededRandom } from '../../seeded-random.ts'

const sorted = (map: ReadonlyMap<string, number>) => [...map].sort(([a], [b]) => (a < b ? -1 : 1))

function assertSame(map: SortedMap<number>, entries: readonly [string, number][]): void {
  assert.equal([...map.entries()].join(), entries.join())
  assert.deepEqual(
    [map.size, map.weight],
    [entries.length, entries.reduce((sum, [, value]) => sum + value, 0)],
  )
}

t.test('it is a Map in order, and no later change shows in a clone or in what was cut', async (t) => {
  const random = seededRandom(1)
  const below = (limit: number) => Math.floor(random() * limit)
  const keyOf = (number: number) => String(number).padStart(5, '0')
  const map = new SortedMap<number>((value) => value)
  const model = new Map<string, number>()
  const frozen: [SortedMap<number>, [string, number][]][] = []
  for (let round = 0; round < 300; round++) {
    const isShrinking = round % 50 > 40
    for (let i = below(isShrinking ? 4000 : 800); i > 0; i--) {
      const key = keyOf(below(5000))
      assert.equal(map.get(key), model.get(key))
      for (const each of [map, model]) isShrinking || i % 5 === 0 ? each.delete(key) : each.set(key, i)
    }
    const from = below(5000)
    const range: KeyRange = [
      keyOf(from),
      below(10) === 0 ? undefined : keyOf(from + (below(5000) >> below(10))),
    ]
    const all = sorted(model)
    const inside = all.filter(([key]) => key >= range[0] && key < (range[1] ?? 'z'))
    assert.equal(map.firstFrom(range[0]), all.find(([key]) => key >= range[0])?.[0])
    assert.equal(map.count(range), inside.length)
    assert.deepEqual(
      map.values(range),
      inside.map(([, value]) => value),
    )
    const count = below(all.length)
    assert.deepEqual(
      map.keys(count),
      all.slice(all.length - count).map(([key]) => key),
    )
    if (below(3) === 0) frozen.push([map.clone(), all])
    frozen.push([map.cut(range), inside])
    for (const [key] of inside) model.delete(key)
    assertSame(map, sorted(model))
  }
  t.doesNotThrow(() => {
    for (const [copy, entries] of frozen) assertSame(copy, entries)
  })
})
