import { generateClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import type { Host, Lab, Setup } from './lab.ts'

/** A sound cluster of three, and n4 with these settings. */
async function fourth(lab: Lab, ...how: Parameters<Host['start']>): Promise<readonly Host[]> {
  await lab.three()
  return [await lab.n4.start(...how)]
}

/** Set-ups in which hosts cannot talk or agree. */
export const NETWORK_SETUPS: Readonly<Record<string, Setup>> = {
  'port-closed': {
    code: 'port-closed',
    says: /n1 and n2 cannot reach n3 at 10\.0\.0\.3:7946 \(no answer\).*Let TCP 7946 in on n3.*--open-ports/,
    make: async (lab) => {
      await lab.n3.filter('tcp dport 7946 drop')
      await lab.three()
      return [lab.n3, lab.n1]
    },
    mend: ({ n3 }) => n3.must('nft delete table inet lab'),
  },
  'path-blocked': {
    code: 'path-blocked',
    says: /n4 cannot reach n3 at \S+ \(no answer\); n1 and n2 can.*firewalls/,
    make: async (lab) => {
      await lab.n3.filter('ip saddr 10.0.0.4 drop')
      return fourth(lab)
    },
    mend: ({ n3 }) => n3.must('nft delete table inet lab'),
  },
  'nobody-listens': {
    code: 'nobody-listens',
    says: /n2 is up, but nothing listens on 10\.0\.0\.2:7946.*Start the agent/,
    make: async (lab) => {
      await lab.three()
      await lab.n2.kill()
      return [lab.n1, lab.n3]
    },
    mend: ({ n2 }) => n2.start(),
  },
  'listens-on-loopback': {
    code: 'listens-on-loopback',
    says: /n4 is at 127\.0\.0\.1.*`mesh.listen` to 10\.0\.0\.4:7946/,
    make: async (lab) => [...(await fourth(lab, { mesh: {} })), lab.n1],
    mend: ({ n4 }) => n4.start(),
  },
  'bridge-address': {
    code: 'bridge-address',
    says: /172\.17\.0\.1, an address of the bridge docker0.*`mesh.advertise` to 10\.0\.0\.4:7946/,
    make: async (lab) => {
      await lab.n4.must(
        'ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up',
      )
      return [
        ...(await fourth(lab, { mesh: { listen: '0.0.0.0:7946', advertise: '172.17.0.1:7946' } })),
        lab.n1,
      ]
    },
    mend: ({ n4 }) => n4.start({ mesh: { listen: '0.0.0.0:7946', advertise: '10.0.0.4:7946' } }),
  },
  mtu: {
    code: 'mtu',
    says: /n4 exchanges small messages with .*large ones vanish.*ip link set eth0 mtu 1280/,
    make: async (lab) => {
      // Virtual links let packets of any size pass unless they are cut into segments first.
      for (const host of [lab.n1, lab.n2, lab.n3, lab.n4]) await host.must('ip link set eth0 gso_max_segs 1')
      await lab.n1.must('ip link set n4 mtu 1400; ip link set eth0 mtu 1500')
      return fourth(lab)
    },
    mend: ({ n4 }) => n4.must('ip link set eth0 mtu 1280').then(() => n4.start()),
  },
  nat: {
    code: 'behind-nat',
    says: /sees n3 as 10\.0\.0\.4.*192\.168\.7\.2:7946.*`mesh.behind_nat: true`/,
    make: async ({ n1, n2, n3, n4: router }) => {
      await n3.must('ip link del eth0')
      await router.must(`ip link add lan type veth peer name eth0 netns n3; ip addr add 192.168.7.1/24 dev lan; ip link set lan up
        echo 1 >/proc/sys/net/ipv4/ip_forward; nft 'table ip lab { chain leaving { type nat hook postrouting priority 100; masquerade; }; }'`)
      await n3.must(
        'ip addr add 192.168.7.2/24 dev eth0; ip link set eth0 up; ip route add default via 192.168.7.1',
      )
      await Promise.all([n1.start(), n2.start(), n3.start({ mesh: { listen: '192.168.7.2:7946' } })])
      return [n3, n1]
    },
    mend: ({ n3 }) => n3.start({ mesh: { listen: '192.168.7.2:7946', behind_nat: true } }),
  },
  'other-key': {
    code: 'wrong-key',
    says: /n4 has another cluster key than 10\.0\.0\.1:7946.*Copy/,
    make: (lab) => {
      lab.n4.etc('constellation/cluster.key', generateClusterKey())
      return fourth(lab)
    },
    mend: ({ n4, key }) => {
      n4.etc('constellation/cluster.key', key)
      return n4.start()
    },
  },
  'other-cluster': {
    code: 'wrong-cluster',
    says: /n4 belongs to the cluster "home", \S+ to "constellation".*cluster\.name/,
    make: (lab) => fourth(lab, { cluster: { name: 'home' } }),
    mend: ({ n4 }) => n4.start(),
  },
  'name-taken': {
    code: 'name-taken',
    says: /two hosts are called "n2": 10\.0\.0\.2:7946 .* 10\.0\.0\.4:7946.*node\.name/,
    make: (lab) => fourth(lab, { node: { name: 'n2' } }),
    mend: ({ n4 }) => n4.start(),
  },
  'cloned-disk': {
    code: 'cloned-disk',
    says: /in use at 10\.0\.0\.2:7946.*empty its `data_dir`/,
    make: async (lab) => {
      await lab.three()
      await lab.n4.must('cp -a /srv/n2 /srv/n4')
      return [await lab.n4.start({ node: { name: 'n2' } })]
    },
    mend: ({ n4 }) => n4.start({ data_dir: '/srv/empty' }),
  },
  'own-cluster': {
    code: 'own-cluster',
    says: /one of n4, and one of n1, n2, n3.*constellation join/,
    make: async (lab) => {
      await fourth(lab, { cluster: { join: [] } })
      await lab.n4.answers('readyz')
      return [await lab.n4.start(), lab.n1]
    },
  },
  'name-is-loopback': {
    code: 'join-is-loopback',
    says: /"n1" in cluster.join means 127\.0\.1\.1.*Write the address/,
    make: (lab) => {
      lab.n4.etc('hosts', '127.0.1.1 n1\n')
      return fourth(lab, { cluster: { join: ['n1:7946'] } })
    },
    mend: ({ n4 }) => n4.start(),
  },
  'ipv6-only': {
    code: 'no-ipv4',
    says: /n4 has no IPv4 address.*Add the IPv6 address/,
    make: async (lab) => {
      await lab.n4.must('ip -4 addr flush dev eth0; ip addr add fd00::4/64 dev eth0 nodad')
      return fourth(lab, { mesh: { listen: '[fd00::4]:7946' } })
    },
  },
  'quorum-lost': {
    code: 'no-quorum',
    says: /1 of 3 voters answer, 2 are needed; silent: n2, n3.*cut off.*start the silent hosts/,
    make: async (lab) => {
      await lab.three()
      await lab.n2.kill()
      await lab.n3.must('ip link set eth0 down')
      return [lab.n1]
    },
    mend: ({ n2, n3 }) => Promise.all([n2.start(), n3.must('ip link set eth0 up')]),
  },
  'two-hosts': {
    code: 'two-hosts',
    says: /a takeover is manual.*third agent anywhere.*no Docker/,
    make: ({ n1, n2 }) => Promise.all([n1.start(), n2.start()]),
    mend: ({ n3 }) => n3.start(),
  },
  clock: {
    code: 'clock-off',
    says: /n4 is 7 min behind n1, n2 and n3.*timedatectl set-ntp true/,
    needs: ['faketime'],
    imitated: 'faketime shifts the clock of the agent',
    make: async (lab) => [...(await fourth(lab, {}, 'faketime -m --exclude-monotonic -f -7m')), lab.n1],
  },
}
