import t from 'tap'
import { type CpuReport, loadBetween } from '../../../../providers/projects/schedule/load.ts'

const report = (atMs: number, used: Record<string, number>): CpuReport => ({
  atMs,
  containers: Object.entries(used).map(([id, usedMs]) => ({
    id,
    usedMs,
    project: id === 'other' ? 'blog' : 'shop',
  })),
})

t.test('the load of a copy is that of all its containers, if they ran all the time', async (t) => {
  const before = report(1000, { a: 500, b: 100, other: 0 })
  t.equal(loadBetween('shop', before, report(11_000, { a: 10_500, b: 2100, other: 9000 })), 120)
  t.equal(loadBetween('shop', before, report(11_000, { a: 20, b: 2100 })), null, 'one has restarted')
  t.equal(loadBetween('shop', before, report(11_000, { a: 600, c: 2100 })), null, 'one was replaced')
  t.equal(loadBetween('shop', before, report(11_000, { a: 600 })), null, 'one has ended')
  t.equal(loadBetween('shop', before, report(5, { a: 600, b: 200 })), null, 'the agent has restarted')
  t.equal(loadBetween('shop', report(0, { a: 0 }), report(5000, { a: 0 })), null, 'the engine does not count')
})
