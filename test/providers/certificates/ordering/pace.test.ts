// @long
import t from 'tap'
import { HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { World } from './world.ts'

t.setTimeout(300_000)

t.test(
  "more new names than the CA takes at once are ordered four at a time and within Let's Encrypt's limits, through changes of the holder",
  { timeout: 300_000 },
  async (t) => {
    const world = new World({ validationMs: 1000 })
    world.want(...Array.from({ length: 320 }, (_, at) => `web.d${at}.example`))
    await world.pass(10 * MINUTE_MS)
    world.kill()
    await world.pass(20 * MINUTE_MS)
    t.equal(Math.round(world.ca.orders.length / 10), 25)
    await world.pass(HOUR_MS)
    t.same([world.store.certificates.size, world.ca.issued.length, world.http.mostAtOnce], [320, 320, 4])
    t.same(
      world.ca.requests.filter(({ status }) => status === 429),
      [],
    )
  },
)
