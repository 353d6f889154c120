import t from 'tap'
import { ack, Bench } from './bench.ts'
import { member } from './sim.ts'

/** The second in which `me` dials the new member `a`, whose turn it is. Other members connect until `crowdedMs`. */
function dialledAt(crowdedMs: number): number | undefined {
  const bench = new Bench([])
  bench.do((core) => core.join(member('a'), 0))
  for (let at = 500; at <= 20_000; at += 500) {
    bench.tick(at, (_to, message) => ack(message))
    if (bench.actions.some((action) => action.type === 'dial' && action.id === 'a')) return at / 1000
    if (at < crowdedMs) bench.do((core) => core.peerConnected(`other-${at}`, at))
  }
  return undefined
}

t.test('the larger id leaves the first dial to the other end while connections keep opening', async (t) => {
  t.equal(dialledAt(0), 1)
  t.equal(dialledAt(3000), 4)
  t.equal(dialledAt(20_000), 10, 'but not for ever')
})
