import t from 'tap'
import { content, Model, VOLUME } from './model.ts'

type Traits = Parameters<typeof content>[1]

/** Updates a copy on each of `count` hosts. Returns how many hosts got their turn together, and the most that were not ready at once. */
function update(count: number, bundle: string, traits: Traits = {}) {
  const model = new Model(count)
  const on = { kind: 'nodes', nodes: model.hosts.map(({ name }) => name) } as const
  model.deploy(content('a', traits), { placement: { on } }).until(() => model.record.current === 1)
  const turns: number[] = []
  let [begun, busyMax] = [0, 0]
  model.observe = () => {
    const { updated = [] } = model.record.rollout ?? {}
    if (updated.length > begun) turns.push(updated.length - begun)
    begun = updated.length
    if (begun > 0) busyMax = Math.max(busyMax, count - model.summary.ready)
  }
  model.deploy(content(bundle, traits)).until(() => model.record.rollout === null)
  return { turns, busyMax, versions: [...new Set(model.hosts.map(({ running }) => running))] }
}

t.test('a site starts on one host, and then on half of them at a time', async (t) => {
  t.has(update(10, 'beside'), { turns: [1, 5, 4], versions: [2] })
  t.same(update(2, 'beside'), { turns: [1, 1], busyMax: 2, versions: [2] })
})

t.test('a bad version is rolled back', async (t) => {
  t.has(update(10, 'unhealthy'), { turns: [1], versions: [1] }, 'one that never starts stays on one host')
  t.has(update(10, 'beside unhealthy'), { versions: [1] })
})

t.test('each copy must be ready before the next begins', async (t) => {
  const oneByOne = { turns: [1, 1, 1, 1], busyMax: 1, versions: [2] }
  t.same(update(4, 'b'), oneByOne, 'on hosts that interrupt their copy, or have an earlier release')
  const cases: readonly Traits[] = [
    { stopsFirst: 'it has a port' },
    { isRouted: false },
    { isJob: true },
    { parallelism: 1 },
    { data: [VOLUME] },
    { data: [VOLUME], parallelism: 0 },
  ]
  for (const traits of cases) t.same(update(4, 'beside', traits), oneByOne, JSON.stringify(traits))
})

t.test('the file chooses how many copies follow the first at a time', async (t) => {
  t.has(update(8, 'beside', { parallelism: 3 }), { turns: [1, 3, 3, 1], busyMax: 3 })
  t.has(update(8, 'b', { parallelism: 0, stopsFirst: 'it has a port' }), { turns: [1, 7], busyMax: 7 })
})
