import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { isLoopback } from '../../../discovery/host-port.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { isHiddenByNat, wayTo } from '../dialer.ts'
import { mayConnect } from '../wishes.ts'
import { claims, isExclusive, livingClaims, PRIMARY } from './claims.ts'
import type { PartitionGuard } from './partition-guard.ts'
import { asks, copyKey } from './services.ts'

/** Where the connections of one name may go at this moment. */
export interface NameRoute {
  /** The copies that may get a new connection. */
  readonly copies: readonly CatalogInstance[]
  /** Why there is none; else null. It names no node, since a reader may lack the right to know them. */
  readonly why: string | null
  /** Whether a connection to the copy with this {@link copyKey} may go on. */
  keeps(copy: string): boolean
}

/** What this node knows besides the copies. */
export interface RoutingContext {
  /** Name of this node. */
  readonly node: string
  /** Whether it has heard of all copies since its start. */
  readonly isComplete: boolean
  /** The setting `providers.reach.tunnels_only`. */
  readonly tunnelsOnly: boolean
  readonly guard: Pick<PartitionGuard, 'mayBeStale' | 'isJustLost'>
  /** Whether another host is behind NAT, and not in the network of this one. */
  isBeyondNat(host: PeerId): boolean
}

/** The route of a tag, which is in lower case or "", among all copies of a service. */
export function routeOf(copies: readonly CatalogInstance[], tag: string, context: RoutingContext): NameRoute {
  if (isExclusive(tag)) return exclusiveRoute(copies, context)
  const hasTag = ({ service }: CatalogInstance): boolean =>
    tag === '' || service.tags.some((each) => each.toLowerCase() === tag)
  // A copy that has left the catalog may still be finishing its requests, so it ends its connections itself.
  const lost = new Set(copies.filter((copy) => !hasTag(copy)).map(copyKey))
  return { ...usable(copies.filter(hasTag), tag, context), keeps: (copy) => !lost.has(copy) }
}

/** Why a copy gets no new connection from this node, whatever its tags are; null if it may. It completes "the copy …". */
export function whyUnusable(
  copy: CatalogInstance,
  { node, isBeyondNat, tunnelsOnly }: Pick<RoutingContext, 'node' | 'tunnelsOnly' | 'isBeyondNat'>,
): string | null {
  if (!asks(copy)) return 'lacks constellation.any'
  if (!copy.node.alive) return 'is on a failed node'
  if (copy.node.cordoned) return 'is on a cordoned node'
  if (copy.status === 'critical') return 'fails a check or is in maintenance'
  if (!mayConnect(copy.service, node, copy.node.record.name))
    return 'does not name this node in constellation.reach.nodes'
  const way = wayTo(copy)
  if (way.kind === 'none') return 'has no port that can be reached'
  if (way.kind === 'direct' && tunnelsOnly)
    return 'has no tunnel, which providers.reach.tunnels_only requires'
  const { id, name, address } = copy.node.record
  if (way.kind === 'tunnel' || name === node) return null
  if (isLoopback(way.host) && !isLoopback(address)) return 'has an address for its own host only'
  return isBeyondNat(id) && isHiddenByNat(copy, way.host) ? 'is behind NAT without a tunnel' : null
}

function exclusiveRoute(copies: readonly CatalogInstance[], context: RoutingContext): NameRoute {
  const { isComplete, guard } = context
  const closed = (why: string): NameRoute => ({ copies: [], why, keeps: () => false })
  if (!isComplete) return closed('this agent has not heard of all copies since its start')
  if (copies.some(({ node }) => guard.mayBeStale(node.record.id)))
    return closed(
      'this node is or was just cut off from the leader and from a copy, which may have been promoted',
    )
  const [holder, rival] = livingClaims(copies)
  if (rival !== undefined) return closed('more than one copy claims to be the primary')
  const claimants = copies.filter(claims)
  if (holder === undefined) {
    // A check that fails for a moment ends nothing, as long as no other copy takes over.
    const kept = new Set(claimants.filter(({ node }) => node.alive).map(copyKey))
    return { ...usable(claimants, PRIMARY, context), keeps: (copy) => kept.has(copy) }
  }
  if (claimants.some(({ node }) => !node.alive && guard.isJustLost(node.record.id)))
    return closed('the host of the former primary was lost seconds ago, and its side may still use it')
  const held = copyKey(holder)
  return { ...usable([holder], PRIMARY, context), keeps: (copy) => copy === held }
}

function usable(
  tagged: readonly CatalogInstance[],
  tag: string,
  context: RoutingContext,
): Omit<NameRoute, 'keeps'> {
  const copies = tagged.filter((copy) => whyUnusable(copy, context) === null)
  if (copies.length > 0) return { copies, why: null }
  if (tagged.length === 0) return { copies, why: tag === '' ? 'there is no copy' : 'no copy has the tag' }
  const reasons = [...new Set(tagged.map((copy) => whyUnusable(copy, context)))].join(', or ')
  return { copies, why: `${tagged.length === 1 ? 'its copy' : 'each copy'} ${reasons}` }
}
