import t from 'tap'
import { diagnose, showsNat } from '../../../../agent/cluster/joining/host/diagnosis.ts'
import type { ProbeOutcome } from '../../../../discovery/mesh/guests/probe.ts'

const OWN = [
  { ip: '192.168.1.2', device: 'eth0' },
  { ip: '172.17.0.1', device: 'docker0' },
]
const at = (host: string) => ({ host, port: 7946 })
const reply = (outcome: ProbeOutcome, seenAs = '198.51.100.7') => ({
  member: 'n1',
  seenAs,
  dialBack: { outcome },
})

t.test('a host is behind NAT if its address is translated and it cannot be dialled', async (t) => {
  const shows = (outcome: ProbeOutcome, seenAs?: string, host = '192.168.1.2', behindNat = false): boolean =>
    showsNat({ ...reply(outcome, seenAs), behindNat }, at(host), OWN)
  t.ok(shows('no_answer'))
  t.ok(shows('other_cluster'), 'a stranger has its address in the network of the member')
  t.ok(shows('ok', '192.168.1.2', '192.168.1.2', true), 'it shares a network with a member behind NAT')
  t.notOk(shows('ok'), 'it is translated one way only')
  t.notOk(shows('no_answer', '::ffff:192.168.1.2'), 'a firewall')
  t.notOk(shows('large_lost'))
  t.notOk(shows('refused', '198.51.100.7', '198.51.100.7'), 'the port was meant to be forwarded')
  t.notOk(shows('no_answer', '198.51.100.7', '172.17.0.1'), 'the address of a bridge')
})

t.test('a member of an older release admits no host behind NAT', async (t) => {
  t.notOk(showsNat(reply('no_answer'), at('192.168.1.2'), OWN))
  t.match(diagnose(reply('no_answer'), at('192.168.1.2'), OWN), /behind NAT\. Upgrade n1/)
})
