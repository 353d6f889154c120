import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { NameRefusal } from '../../../discovery/membership/types.ts'
import { rejoinAdvice, type Stray } from '../../cluster/lease-eligibility/foreign-cluster.ts'
import type { Code } from '../catalog.ts'
import { OWN_KEYS_LOST } from '../codes/cluster.ts'
import { type Finding, finding } from '../finding.ts'

/** What the readiness of a node depends on. */
export interface ReadinessState {
  readonly status: Pick<
    ConsensusStatus,
    'failure' | 'diskFull' | 'supersededBy' | 'clusterId' | 'leader' | 'etcd' | 'moving'
  >
  readonly isStopping: boolean
  readonly hasCaughtUp: boolean
  readonly hasCatalog: boolean
  readonly identityInUseAt: string | null
  /** Why a member did not admit this node. */
  readonly refusal: NameRefusal | null
  /** Why this node yields to a second cluster, and the node names on both sides. */
  readonly foreign: {
    readonly reason: string
    readonly yielding: readonly string[]
    readonly staying: readonly string[]
  } | null
}

/** What keeps a node from being ready, each with its line of /readyz. Programs match on these lines. */
export function obstacles(state: ReadinessState): ReadonlyMap<Code, string> {
  const { status, identityInUseAt: elsewhere, refusal, foreign } = state
  const reasons = new Map<Code, string>()
  if (state.isStopping) reasons.set('stopping', 'the agent is stopping')
  if (status.failure !== null)
    reasons.set('storage-failed', `consensus has stopped on this node: ${status.failure}`)
  if (status.diskFull !== null)
    reasons.set(
      status.etcd === undefined ? 'disk-full' : 'etcd-full',
      `no writes are taken here: ${status.diskFull}`,
    )
  if (elsewhere !== null)
    reasons.set(
      'cloned-disk',
      `the identity of this node is in use at ${elsewhere}: this node is refused by the others`,
    )
  if (status.supersededBy !== null)
    reasons.set('superseded', `the cluster of this node was recovered without it as ${status.supersededBy}`)
  else if (status.moving !== undefined) reasons.set('engine-moving', status.moving)
  else if (status.etcd?.problem) reasons.set('etcd-unusable', `etcd cannot be used: ${status.etcd.problem}`)
  else if (status.clusterId === null) {
    reasons.set('no-cluster', 'this node is not part of a cluster yet')
    if (refusal !== null) reasons.set('name-taken', refusal.message)
  } else if (status.leader === null && status.etcd !== undefined)
    reasons.set('no-leader', 'no leader is known: the agent that keeps time cannot be reached')
  else if (status.leader === null)
    reasons.set('no-leader', 'no leader is known: a majority of the voters cannot be reached')
  else if (!state.hasCaughtUp) reasons.set('catching-up', 'this node has not caught up with the leader yet')
  if (foreign !== null) reasons.set('own-cluster', foreign.reason)
  if (!state.hasCatalog)
    reasons.set('catalogue-incomplete', 'the catalogue has not been exchanged with another node yet')
  return reasons
}

/**
 * The obstacles as findings.
 * @param staying the nodes of the cluster to which this node yields
 * @param known all nodes that it knows. Once its cluster is over, it is no matter that they are silent.
 */
export function readinessFindings(
  node: string,
  state: ReadinessState,
  staying: readonly string[] = [],
  known: readonly string[] = [],
): readonly Finding[] {
  return [...obstacles(state)].map(([code, reason]) => {
    const seen = seenIn(code, reason, state)
    if (code !== 'superseded' && code !== 'own-cluster') return finding(code, { node, seen })
    const remedy = `Run ${rejoinAdvice([node], staying)}. ${OWN_KEYS_LOST}`
    return finding(code, { node, seen, remedy, affects: code === 'superseded' ? known : [] })
  })
}

/** What a node of another cluster would find about itself. */
export function strayFinding({ node, isSuperseded, theirs, ours }: Stray): Finding {
  const remedy = `Run ${rejoinAdvice([node], ours)}. ${OWN_KEYS_LOST}`
  if (isSuperseded)
    return finding('superseded', { node, remedy, seen: `the cluster was recovered without ${node}` })
  const seen = twoClusters(theirs, ours)
  return finding('own-cluster', { node, seen, remedy })
}

/** Some lines of /readyz also hold ids, a guess or advice. A finding has its remedy apart. */
function seenIn(code: Code, reason: string, { foreign, refusal }: ReadinessState): string {
  if (code === 'no-leader') return 'this node knows no leader'
  if (code === 'own-cluster' && foreign !== null) return twoClusters(foreign.yielding, foreign.staying)
  if (code === 'name-taken' && refusal !== null)
    return `two hosts are called "${refusal.name}": ${refusal.holderAddress} and, later, this one at ${refusal.ownAddress}`
  return reason
}

function twoClusters(yielding: readonly string[], staying: readonly string[]): string {
  return `two clusters share this name and key: one of ${yielding.join(', ')}, and one of ${staying.join(', ')}`
}
