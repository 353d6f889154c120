import { duplexPair } from 'node:stream'
import t from 'tap'
import { Carrier } from '../../../providers/reach/bytes/carrier.ts'
import { Carriers } from '../../../providers/reach/tunnels/carriers.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { counters } from './counters.ts'

t.test('a line that stalls again and again does not use up the sockets of a pair', async (t) => {
  const shared = { clock: new FakeTimers(), ...counters() }
  const ownerEnds = []
  const open = async () => {
    const [socket, far] = duplexPair()
    ownerEnds.push(far)
    new Carrier(far, { ...shared, onOpen: async () => () => {} })
    return { socket, via: null }
  }
  const carriers = new Carriers({ ...shared, mesh: { sockets: { open } } } as never)
  const connect = () => carriers.open('owner', {}, new AbortController().signal)
  await connect()
  // Every stream stays open, as those of a pool of database connections do.
  for (let stall = 0; stall < 5; stall++) {
    const inUse = ownerEnds.toReversed()
    for (const end of inUse) end.pause()
    const late = connect()
    shared.clock.stall(2_001)
    const next = connect()
    for (const end of inUse) end.resume()
    await Promise.all([late, next])
    t.ok(ownerEnds.length > 1, 'a new stream leaves a silent carrier')
  }
  t.equal(ownerEnds.length, 2, 'one that answers again is used again')
})
