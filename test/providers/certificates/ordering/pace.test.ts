// @long
import t from 'tap'
import { HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { World } from './world.ts'

t.setTimeout(300_000)

t.test(
  "500 new names are ordered four at a time and within Let's Encrypt's limits, through changes of the holder",
  { timeout: 300_000 },
  async (t) => {
    const world = new World({ validationMs: 1000 })
    world.want(...Array.from({ length: 500 }, (_, at) => `web.d${at}.example`))
    await world.pass(10 * MINUTE_MS)
    world.kill()
    await world.pass(20 * MINUTE_MS)
    t.equal(Math.round(world.ca.orders.length / 10), 25)
    await world.pass(3 * HOUR_MS)
    t.same([world.store.certificates.size, world.ca.issued.length, world.http.mostAtOnce], [500, 500, 4])
    t.same(
      world.ca.requests.filter(({ status }) => status === 429),
      [],
    )
  },
)
