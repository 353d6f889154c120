/** Causes that keep a node from the others. Each explains that they look dead to it and that it has no leader. */
export const CUT_OFF = [
  'address-gone',
  'alone-after-move',
  'listens-on-loopback',
  'bridge-address',
  'join-is-loopback',
  'no-ipv4',
  'wrong-key',
  'wrong-cluster',
  'name-taken',
  'cloned-disk',
  'behind-nat',
  'no-relay',
  'port-closed',
  'path-blocked',
  'mtu',
] as const

const BAD_ADDRESS = ['address-gone', 'listens-on-loopback', 'bridge-address'] as const
const NOT_DIALLED = [
  ...BAD_ADDRESS,
  'alone-after-move',
  'join-is-loopback',
  'no-ipv4',
  'no-quorum',
  'cloned-disk',
] as const

/** What can be wrong between the nodes. */
export const NETWORK_CODES = {
  'address-gone': {
    check: 'mesh',
    severity: 'fail',
    afterMs: 20_000,
    meaning:
      'The host lacks the address of `mesh.listen`, and the agent has not moved to another. No other host can connect to it.',
    remedy: 'Give the host that address back, or set `mesh.listen` to its new one and restart the agent.',
  },
  'alone-after-move': {
    check: 'mesh',
    severity: 'fail',
    afterMs: 10_000,
    dependsOn: ['address-gone', 'cloned-disk', 'wrong-key'],
    meaning:
      'The host has a new address and has met no member since. If all hosts have moved, none knows where the others are.',
    remedy:
      'If the other hosts have new addresses too, run `sudo constellation reconnect ADDRESS...` here with those. If they are off, start them. If they work, check that this host is in the right network.',
  },
  'listens-on-loopback': {
    check: 'mesh',
    severity: 'fail',
    meaning:
      'The mesh has a loopback address although the cluster has other hosts. They cannot connect to it.',
    remedy: 'Set `mesh.listen` to an address that the other hosts reach, and restart the agent.',
  },
  'bridge-address': {
    check: 'mesh',
    severity: 'fail',
    meaning:
      'The other nodes are told to dial the address of a bridge for containers, which exists on this host only.',
    remedy: 'Set `mesh.advertise` to an address that the other hosts reach, and restart the agent.',
  },
  'join-is-loopback': {
    check: 'mesh',
    severity: 'fail',
    meaning:
      'The name of another host in `cluster.join` resolves to loopback. Debian writes such a line into `/etc/hosts`, and a copied host keeps it.',
    remedy: 'Write the address of that host in `cluster.join`, or correct `/etc/hosts`.',
  },
  'no-ipv4': {
    check: 'mesh',
    severity: 'fail',
    meaning: 'The host has IPv6 only, and every address in `cluster.join` is IPv4.',
    remedy:
      'Add the IPv6 address of a member to `cluster.join`, as in `[fd00::1]:7946`, or give this host IPv4.',
  },
  'wrong-key': {
    check: 'mesh',
    severity: 'fail',
    meaning: 'An agent answers, but the two have no cluster key in common.',
    remedy:
      'Copy the file of `cluster.key_file` from a member again and restart the agent, or use `constellation join`.',
  },
  'wrong-cluster': {
    check: 'mesh',
    severity: 'fail',
    meaning: 'An agent answers, but its cluster has another name.',
    remedy:
      'Take that address out of `cluster.join`. Give both the same `cluster.name` only if they are meant to be one cluster: of two that have data, one loses it.',
  },
  'behind-nat': {
    check: 'mesh',
    severity: 'fail',
    dependsOn: BAD_ADDRESS,
    meaning:
      'The connections of a node come from an address that it does not have, and nobody can dial it back. It does not say so, and thus no member relays for it.',
    remedy:
      'Set `mesh.behind_nat: true` on that host and restart its agent. A VPN, or a forwarded port with `mesh.advertise`, works too.',
  },
  'no-relay': {
    check: 'mesh',
    severity: 'fail',
    afterMs: 15_000,
    dependsOn: [...BAD_ADDRESS, 'port-closed', 'path-blocked', 'wrong-key'],
    meaning: 'A node behind NAT cannot dial a member, and no third member joins the two.',
    remedy:
      'Upgrade the hosts that all can dial, and look at `constellation_mesh_relay_requests_total` there. Add another such host if they are full.',
  },
  'port-closed': {
    check: 'mesh',
    severity: 'fail',
    dependsOn: BAD_ADDRESS,
    meaning:
      'A node lives and dials the others, but none of those asked can dial it. It works only over connections that it opens itself.',
    remedy:
      'Let the TCP port of the mesh through the firewall of that host. If it is to stay closed, set `mesh.behind_nat: true` there.',
  },
  'path-blocked': {
    check: 'mesh',
    severity: 'fail',
    dependsOn: BAD_ADDRESS,
    meaning: 'Some nodes can dial a node and others cannot.',
    remedy:
      'Look at the firewalls and routes between these hosts. If only its own network is meant to dial the node, set `mesh.behind_nat: true` there.',
  },
  mtu: {
    check: 'mesh',
    severity: 'fail',
    meaning:
      'A connection is made, but 64 KiB do not get through. A link on the way, often a VPN or PPPoE, drops large packets without saying so.',
    remedy: 'Lower the MTU of the interface on both hosts.',
  },
  'nobody-listens': {
    check: 'mesh',
    severity: 'fail',
    dependsOn: [...NOT_DIALLED, 'superseded'],
    meaning: 'The host of a failed member, or one in `cluster.join`, is up and refuses the connection.',
    remedy: 'Start the agent there: `systemctl start constellation`. If it runs, look at its `mesh.listen`.',
  },
  'join-unreachable': {
    check: 'mesh',
    severity: 'fail',
    dependsOn: [...NOT_DIALLED, 'superseded'],
    meaning:
      'An address in `cluster.join` gives no answer, has no route, or is a name that does not resolve.',
    remedy:
      'Check the address in `cluster.join`, that its host is up, and that its firewall lets the port in.',
  },
} as const
