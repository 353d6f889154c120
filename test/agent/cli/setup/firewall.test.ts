import t from 'tap'
import { readFirewalld } from '../../../../agent/cli/setup/firewall/firewalld.ts'
import { closedPortsWarning, listenersWarning } from '../../../../agent/cli/setup/firewall/open-ports.ts'
import { readUfw } from '../../../../agent/cli/setup/firewall/ufw.ts'

/** As ufw and firewalld of Debian 13 print them. The lab's row `firewall` has the real ufw. */
const UFW = `Status: active
Logging: on (low)
Default: deny (incoming), allow (outgoing), deny (routed)

To                         Action      From
--                         ------      ----
514/udp                    ALLOW IN    Anywhere
8080/tcp (WWW Cache)       ALLOW IN    Anywhere
10.0.0.2 8500/tcp          ALLOW IN    10.9.0.0/24                # api 9
22                         LIMIT IN    Anywhere
6000:6007/tcp              ALLOW IN    Anywhere
Anywhere on wg0            ALLOW IN    Anywhere
81,82/tcp on eth0          ALLOW IN    Anywhere
25                         DENY IN     Anywhere
26                         ALLOW OUT   Anywhere`
const HOME = `home (active)
  target: default
  services: dhcpv6-client http mdns samba-client ssh
  ports: 7946/udp 6000-6007/tcp
  forward-ports:
  source-ports: 443/tcp
  rich rules:
	rule family="ipv4" source address="10.9.0.0/24" port port="8500" protocol="tcp" accept`

const ufw = (status) => readUfw(async () => status)
const closed = (firewall, ports, protocol = 'tcp') =>
  ports.filter((port) => firewall.toOpen(port, protocol).length > 0)

t.test('ufw has a rule for a port in any of its forms', async (t) => {
  t.same(closed(await ufw(UFW), [22, 81, 82, 6000, 6007, 8080, 8500]), [])
  t.same(closed(await ufw(UFW), [22, 81, 514], 'udp'), [81])
  const others = [2, 9, 10, 25, 26, 80, 514, 6008]
  t.same(closed(await ufw(UFW), others), others)
  t.same(closed(await ufw(UFW.replace('deny (incoming)', 'allow (incoming)')), [80]), [])
  t.same([await ufw('Status: inactive'), await ufw(null)], [null, null])
})

t.test('firewalld is opened in the zone of each interface that lacks the port', async (t) => {
  const answers = {
    '--get-default-zone': 'trusted',
    '--get-zone-of-interface=eth0': 'home',
    '--zone=home --list-all': HOME,
    '--zone=trusted --list-all': 'trusted\n  target: ACCEPT',
  }
  const firewall = await readFirewalld(
    async (_, ...words) => answers[words.join(' ')] ?? null,
    ['eth0', 'wg0'],
  )
  t.same(closed(firewall, [80, 443, 6003, 7946, 8500]), [443, 7946])
  t.same(closed(firewall, [80, 6003, 7946, 8500], 'udp'), [80, 6003, 8500])
  t.same(firewall.toOpen(443, 'tcp'), [
    ['firewall-cmd', '--permanent', '--zone=home', '--add-port=443/tcp'],
    ['firewall-cmd', '--zone=home', '--add-port=443/tcp'],
  ])
  t.equal(await readFirewalld(async () => null, ['eth0']), null)
})

t.test('the warnings name only what is closed, and offer to open no API', async (t) => {
  const firewall = await ufw(UFW)
  const needed = [
    { ports: [22], purpose: 'the other hosts' },
    { ports: [80, 81], purpose: 'visitors' },
  ]
  t.match(closedPortsWarning(firewall, needed), {
    length: 2,
    0: /no rule for TCP 80 \(visitors\)\./,
    1: 'ufw allow 80/tcp',
  })
  t.same(closedPortsWarning(firewall, needed.slice(0, 1)), [])
  t.match(
    closedPortsWarning(firewall, [
      { ports: [81, 8515], purpose: 'forwarded ports', protocols: ['tcp', 'udp'] as const },
    ]),
    [/no rule for TCP and UDP 81 and 8515/, 'ufw allow 81/udp', 'ufw allow 8515/tcp', 'ufw allow 8515/udp'],
  )
  const config = {
    http: { listen: { host: '127.0.0.1', port: 1 } },
    tls: null,
    dns: { listen: { host: '0.0.0.0', port: 53 } },
  }
  t.match(listenersWarning(firewall, config), {
    length: 1,
    0: /no rule for TCP 53 \(dns\.listen\)\. Let in only/,
  })
})
