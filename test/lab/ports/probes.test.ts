import t from 'tap'
import { lagMs } from './probes.ts'

/** The times of four answers a second, in periods that are given in seconds. */
function answers(...periods: [from: number, to: number][]): number[] {
  return periods.flatMap(([from, to]) =>
    Array.from({ length: (to - from) * 4 + 1 }, (_, index) => from * 1000 + index * 250),
  )
}

t.test('a port lags only while it is silent and its route answers', async (t) => {
  const route = answers([0, 5], [20, 30])
  t.equal(lagMs(route, route), 0, 'both return together')
  t.equal(lagMs(route, answers([0, 5], [15, 30])), 0, 'the port returns first')
  t.equal(lagMs(route, answers([0, 5], [23, 30])), 2750, 'the port returns late')
  t.equal(lagMs(route, answers([0, 1], [20, 30])), 4000, 'the port ends early')
  t.equal(lagMs(route, answers([0, 5])), 10_000, 'the port never returns')
})
