import t from 'tap'
import { type NatMember, natFindings } from '../../../agent/findings/rules/nat.ts'

const HOME = { name: 'anna', behindNat: true }
const member = (name: string, status: NatMember['status'], isMissed = status !== 'alive'): NatMember => ({
  name,
  status,
  behindNat: name !== 'rented',
  isMissed,
})

t.test('a living member to which nobody relays is named', async (t) => {
  t.match(natFindings(HOME, [member('rented', 'alive'), member('bert', 'alive', true)]), [
    { code: 'no-relay', seen: 'anna is behind NAT and has no way to bert: no member relays' },
  ])
})

t.test('without a relay, the remedy names the host to start', async (t) => {
  t.match(natFindings(HOME, [member('rented', 'left'), member('bert', 'failed'), member('attic', 'alive')]), [
    { affects: ['bert'], remedy: /^Start rented\./ },
  ])
})

t.test('a host that is merely dead is not blamed on NAT', async (t) => {
  t.strictSame(natFindings(HOME, [member('rented', 'alive'), member('bert', 'failed')]), [])
  t.strictSame(natFindings(HOME, [member('rented', 'failed'), member('bert', 'left')]), [])
  t.strictSame(natFindings({ name: 'rented', behindNat: false }, [member('bert', 'failed')]), [])
})
