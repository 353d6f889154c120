import t from 'tap'
import { Backoff, backoffMs } from '../../runtime/backoff.ts'

t.test('pauses double up to the maximum and start again after a success', async (t) => {
  const backoff = new Backoff({ firstMs: 250, maxMs: 5_000 })
  t.equal(backoff.waitMs(0), 0)
  const pauses = []
  for (let i = 0; i < 7; i += 1) {
    backoff.failed(1_000)
    pauses.push(backoff.waitMs(1_000))
  }
  t.same(pauses, [250, 500, 1_000, 2_000, 4_000, 5_000, 5_000])
  t.equal(backoff.waitMs(6_000), 0)
  backoff.reset()
  backoff.failed(0)
  t.equal(backoff.waitMs(0), 250)
})

t.test('no pause exceeds the maximum', async (t) => {
  t.equal(backoffMs({ firstMs: 250, maxMs: 5_000 }, 1_000_000), 5_000, 'although the power overflows')
  t.equal(backoffMs({ firstMs: 2_000, maxMs: 500 }, 0), 500, 'not even the first')
})
