import { hostOf } from '../../../discovery/catalog/node-view.ts'
import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import { formerClusterCalls } from '../../cluster/joining/former-cluster.ts'
import type { ForeignCluster } from '../../cluster/lease-eligibility/foreign-cluster.ts'
import { parseHostPort } from '../../config/host-port.ts'
import { finding, ok, skipped } from '../../findings/finding.ts'
import { readAddresses } from '../../findings/probes/addresses.ts'
import { Dials } from '../../findings/probes/dials.ts'
import type { AgentReadiness } from '../../findings/readiness.ts'
import { addressFindings } from '../../findings/rules/addresses.ts'
import { etcdFindings, etcdSummaries } from '../../findings/rules/etcd.ts'
import { clockFindings } from '../../findings/rules/host.ts'
import { memberFindings } from '../../findings/rules/members.ts'
import { natFindings } from '../../findings/rules/nat.ts'
import { answering, raftFindings, withoutAddress, zoneFindings } from '../../findings/rules/raft.ts'
import { reachFindings } from '../../findings/rules/reach.ts'
import { readinessFindings, strayFinding } from '../../findings/rules/readiness.ts'
import type { FindingSource } from '../../findings/source.ts'
import { type ConsensusParts, zoneOfMember } from '../consensus.ts'

/** The parts that know how this node stands in the cluster. */
interface ClusterParts extends ConsensusParts {
  readonly readiness: AgentReadiness
  readonly foreign: ForeignCluster
}

/** The members besides this node that count as alive. */
export function livingOthers(membership: Membership): readonly Member[] {
  return membership
    .members()
    .filter(({ id, status }) => id !== membership.local().id && ['alive', 'suspect'].includes(status))
}

/** Readiness, members, Raft and clocks. */
export function clusterSources(parts: ClusterParts): readonly FindingSource[] {
  const { membership, mesh, client, readiness, peerNames, foreign } = parts
  const node = parts.config.node.name
  const nameOf = (id: string) => (membership.get(id) ?? peerNames.get(id))?.name ?? id
  const known = () => [
    ...new Set([...membership.members(), ...client.status().peers].map(({ id }) => nameOf(id))),
  ]
  return [
    {
      find: () => readinessFindings(node, readiness.state(), foreign.staying, known()),
      summaries: () => (readiness.ready() ? [ok('ready', `${node} is ready`)] : []),
      onChange: (listener) => client.onStatus(listener),
    },
    { isShared: true, find: () => foreign.strays.map(strayFinding) },
    {
      find: () => {
        const seen = formerClusterCalls(parts)
        return seen === null ? [] : [finding('former-cluster-calls', { node, seen })]
      },
    },
    {
      find: () => etcdFindings(node, client.status().etcd),
      summaries: () => etcdSummaries(client.status().etcd),
    },
    {
      isShared: true,
      find: () => {
        const { peers, etcd } = client.status()
        return memberFindings(membership.members(), peers.length).filter(
          ({ code }) => etcd === undefined || code !== 'two-hosts',
        )
      },
      summaries: () => [ok('members', `${livingOthers(membership).length + 1} alive`)],
      onChange: (listener) => membership.onChange(listener),
    },
    {
      isShared: true,
      find: (views) => {
        const status = client.status()
        // Only the leader needs a connection to every voter. In a large cluster the others have none.
        const goesByGossip = status.role === 'client' || (status.leader !== null && status.role !== 'leader')
        const isAlive = (id: string) => membership.get(id)?.status === 'alive'
        const reaches = goesByGossip ? isAlive : answering(status, membership)
        // A node that is cut off keeps its connections, and is slow to call the others failed.
        const isMute = (id: string) =>
          status.leader === null && id !== status.id && (!isAlive(id) || views.get(nameOf(id)) === null)
        // An address that a provider delivers stays where it is without a quorum.
        const isByCommand = membership.members().some(({ meta }) => meta.lb_cmd !== undefined)
        return raftFindings(
          status,
          nameOf,
          (id) => reaches(id) && !isMute(id),
          (id) => membership.get(id),
        ).map((each) => withoutAddress(each, isByCommand ? [] : parts.config.addresses.floating))
      },
      summaries: () => {
        const { leader } = client.status()
        return leader === null ? [] : [ok('leader', `the leader is ${nameOf(leader)}`)]
      },
      onChange: (listener) => mesh.onPeer(listener),
    },
    {
      isShared: true,
      find: () => {
        const { peers, cordoned, joint, etcd } = client.status()
        if (etcd !== undefined || joint !== null) return []
        const able = [membership.local(), ...livingOthers(membership)].filter(
          ({ id }) => !cordoned.includes(id),
        )
        const zoneOf = ({ id }: { readonly id: string }): string => zoneOfMember(parts, id) ?? ''
        return zoneFindings(peers.filter(({ voter }) => voter).map(zoneOf), able.map(zoneOf))
      },
    },
    {
      isShared: true,
      find: (views) => {
        const others = [...views].flatMap(([name, view]) =>
          view === null ? [] : [[name, view.clockAheadMs] as const],
        )
        return clockFindings(new Map([[node, 0], ...others]))
      },
      summaries: () => [ok('clock', new Date().toISOString().replace(/\.\d+/, ''))],
    },
  ]
}

/** The addresses of this node, and the ways between it and the others. */
export function meshSources(facts: ConsensusParts): readonly FindingSource[] {
  const { config, client } = facts
  const { membership, mesh, ring } = facts
  if (ring.keys().length === 0)
    return [{ summaries: () => [skipped('mesh', 'without a cluster key the mesh does not listen')] }]
  const node = config.node.name
  const dials = new Dials(facts)
  const way = (): string =>
    mesh.behindNat ? 'behind NAT, so it dials the others' : `the others dial ${mesh.advertise}`
  const hasLeader = () => client.status().leader !== null
  const needsSeeds = () => !hasLeader() || livingOthers(membership).length === 0
  return [
    {
      probe: async () => {
        const members = livingOthers(membership).map(({ address }) => hostOf(address))
        const join = needsSeeds() ? config.cluster.join : []
        return addressFindings(
          await readAddresses({
            node,
            members,
            join,
            listen: config.mesh.listen,
            advertise: parseHostPort(mesh.advertise),
          }),
        )
      },
    },
    {
      find: () => {
        const others = membership.members().filter(({ id }) => id !== mesh.id)
        return natFindings(
          { name: node, behindNat: mesh.behindNat },
          others.map((member) => ({
            ...member,
            behindNat: isBehindNat(member),
            isMissed: mesh.misses(member.id),
          })),
        )
      },
    },
    {
      isShared: true,
      probe: async () =>
        reachFindings({
          ...(await dials.gather(needsSeeds())),
          self: node,
          clusterName: config.cluster.name,
          hasLeader: hasLeader(),
        }),
      summaries: () => [ok('mesh', `${way()}; ${mesh.connected().length} connected`)],
    },
  ]
}
