import { hostOf } from '../../../discovery/catalog/node-view.ts'
import type { ProbeOutcome } from '../../../discovery/mesh/guests/probe.ts'
import { argument, listed } from '../../../runtime/words.ts'
import { type Finding, finding } from '../finding.ts'

/** What is dialled. A `seed` is an address of `cluster.join` without a known member; its name is that address. */
export interface DialTarget {
  readonly name: string
  readonly address: string
  readonly status: 'alive' | 'suspect' | 'failed' | 'left' | 'seed'
}

/** One attempt to connect, between two names. */
export interface Dial {
  readonly from: string
  readonly to: string
  readonly outcome: ProbeOutcome
  /** The address that `to` saw. */
  readonly seenAs?: string | undefined
  /** The interface of `from` that has this address. It has none behind NAT. */
  readonly via?: string | undefined
  readonly clusterName?: string | undefined
}

/** Who could dial whom, as the node `self` has gathered it. */
export interface DialResult {
  readonly self: string
  readonly clusterName: string
  readonly hasLeader: boolean
  readonly targets: readonly DialTarget[]
  readonly dials: readonly Dial[]
}

/** Different people mend these, so they are told apart. */
const OBSTACLES: Readonly<Partial<Record<ProbeOutcome, string>>> = {
  refused: 'refused',
  no_answer: 'no answer',
  unreachable: 'no route',
  other_identity: 'another node answers there',
}

/** Whether the dial did not get to its target. An agent that is only slow to talk was reached. */
function isBlocked({ outcome }: Dial): boolean {
  return Object.hasOwn(OBSTACLES, outcome)
}

/** What the dials show about firewalls, NAT, MTU and keys. */
export function reachFindings(reach: DialResult): readonly Finding[] {
  return [
    ...strangers(reach),
    ...lostPackets(reach),
    ...reach.targets.flatMap((target) => judge(reach, target) ?? []),
  ]
}

function strangers({ self: node, clusterName, dials }: DialResult): readonly Finding[] {
  return (['other_key', 'other_cluster'] as const).flatMap((outcome) => {
    const met = dials.filter((dial) => dial.from === node && dial.outcome === outcome)
    const [first] = met
    if (first === undefined) return []
    const affects = met.map(({ to }) => to)
    if (outcome === 'other_key')
      return finding('wrong-key', {
        node,
        affects,
        seen: `${node} has another cluster key than ${listed(affects)}`,
      })
    const theirs = first.clusterName === undefined ? 'another' : `"${first.clusterName}"`
    return finding('wrong-cluster', {
      node,
      affects,
      seen: `${node} belongs to the cluster "${clusterName}", ${listed(affects)} to ${theirs}`,
    })
  })
}

/** One finding, about the node that takes part in most of the dials that lost their large messages. */
function lostPackets({ dials }: DialResult): readonly Finding[] {
  const lost = dials.filter(({ outcome }) => outcome === 'large_lost')
  const partners = (name: string) => [
    ...new Set(lost.flatMap(({ from, to }) => (from === name ? to : to === name ? from : []))),
  ]
  const [node] = lost
    .flatMap(({ from, to }) => [from, to])
    .sort((a, b) => partners(b).length - partners(a).length)
  if (node === undefined) return []
  const affects = partners(node).sort()
  const via = argument((lost.find(({ from }) => from === node) ?? lost[0])?.via ?? '', 'INTERFACE')
  const seen = `${node} exchanges small messages with ${listed(affects)}, but large ones vanish`
  return [
    finding('mtu', {
      node,
      affects,
      seen,
      remedy: `Lower the MTU at both ends, for example with \`ip link set ${via} mtu 1280\`.`,
    }),
  ]
}

function judge(reach: DialResult, target: DialTarget): Finding | undefined {
  const { name: node, address } = target
  const dials = reach.dials.filter(({ to }) => to === node)
  if (target.status === 'seed') return dials[0] && judgeSeed(reach, dials[0])
  // A node that has reported a dial of its own is surely alive.
  const own = reach.dials.filter(({ from }) => from === node)
  const isMute = dials.length > 0 && own.length === 0 && dials.every(({ outcome }) => outcome === 'no_agent')
  if (isMute && target.status === 'alive')
    return finding('host-suspect', { node, seen: `the port of ${node} is open, but its agent does not talk` })
  const blocked = dials.filter(isBlocked)
  if (blocked.length === 0) return undefined
  const affects = blocked.map(({ from }) => from)
  const how = [...new Set(blocked.map(({ outcome }) => OBSTACLES[outcome]))].join(', ')
  const seen = `${listed(affects)} cannot reach ${node} at ${address} (${how})`
  const able = dials.filter((dial) => !isBlocked(dial)).map(({ from }) => from)
  if (able.length > 0) {
    const remedy = `Look at the firewalls and routes from ${listed(affects)} to ${node}. If only its own network is meant to dial it, set \`mesh.behind_nat: true\` there.`
    return finding('path-blocked', { node, affects, seen: `${seen}; ${listed(able)} can`, remedy })
  }
  if (own.length > 0) return closed(target, own, seen)
  if (blocked.every(({ outcome }) => outcome === 'refused'))
    return finding('nobody-listens', {
      node,
      seen: `the host ${node} is up, but nothing listens on ${address}`,
    })
  return target.status === 'alive' ? finding('host-suspect', { node, seen }) : undefined
}

function closed({ name: node, address }: DialTarget, own: readonly Dial[], seen: string): Finding {
  // A host that advertises its outer address knows about its NAT, as in most clouds. Then a firewall is at fault.
  const outer = own.find(
    ({ seenAs, via }) => seenAs !== undefined && via === undefined && seenAs !== hostOf(address),
  )
  if (outer !== undefined)
    return finding('behind-nat', { node, seen: `${outer.to} sees ${node} as ${outer.seenAs}, and ${seen}` })
  const port = Number(address.split(':').at(-1))
  const remedy = `Let TCP ${port} in on ${node}. For ufw and firewalld, \`sudo constellation setup --open-ports\` there does it. If the address is wrong, set \`mesh.advertise\`. If the port is to stay closed, set \`mesh.behind_nat: true\`.`
  return finding('port-closed', { node, seen, remedy })
}

function judgeSeed(
  { self: node, hasLeader }: DialResult,
  { to: subject, outcome }: Dial,
): Finding | undefined {
  // In a working cluster the list may name hosts that are long gone.
  if (hasLeader) return undefined
  if (outcome === 'refused')
    return finding('nobody-listens', {
      node,
      subject,
      seen: `the host of ${subject} in cluster.join is up, but nothing listens there`,
    })
  const how =
    outcome === 'no_agent'
      ? 'the port is open, but no agent talks'
      : outcome === 'unreachable'
        ? 'no route, or no such name'
        : OBSTACLES[outcome]
  return how === undefined
    ? undefined
    : finding('join-unreachable', {
        node,
        subject,
        seen: `${node} cannot reach ${subject} of cluster.join (${how})`,
      })
}
