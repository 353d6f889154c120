import { type ConsensusStatus, isOwnOrOrigin, roundOf, supersedes } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { Direction } from '../../../discovery/mesh/channel-gate.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { announced, isClosed } from './announcement.ts'

/**
 * Nodes find each other and join a cluster through these, also from behind NAT. Consensus compares cluster ids itself. Records of the catalog are
 * relayed by third nodes, so `sharesFacts` is asked where they are shown.
 */
const OPEN_CHANNELS: ReadonlySet<string> = new Set([
  'swim',
  'swim-sync',
  'raft',
  'consensus',
  'catalog',
  'relay',
])

/** This refusal crosses the network as text, and agents of other releases send and match these words. Do not reword them. */
export const NOT_ENFORCING = 'the asking node does not enforce access control yet'

/**
 * Decides what this node exchanges with a peer. The cluster key alone does not make a peer one of ours: a host whose data was
 * wiped still has it, and knows no rules. Both ends decide, each from what the other announces in gossip.
 */
export class ClusterBoundary {
  readonly #self: PeerId
  readonly #membership: Pick<Membership, 'get' | 'onChange'>
  /** The cluster that each member named last. A node names none for a moment at each start. */
  readonly #clusters = new Map<PeerId, string>()
  readonly #listeners = new Listeners<[PeerId]>()

  /** Call it before the membership starts. */
  constructor(self: PeerId, membership: Pick<Membership, 'get' | 'onChange'>) {
    this.#self = self
    this.#membership = membership
    membership.onChange((member, previous) => this.#follow(member, previous))
  }

  /** Why nothing passes on this channel or topic of the mesh; null if it does. A channel is closed unless it is listed here. */
  refusal(peer: PeerId, channel: string, direction: Direction): string | null {
    if (OPEN_CHANNELS.has(channel) || (channel === 'events' && this.sharesFacts(peer))) return null
    const [ours, theirs] = [this.#clusters.get(this.#self), this.#clusters.get(peer)]
    if (ours === undefined || theirs === undefined) {
      // Without access control, `doctor` may ask and answer on a node that cannot join.
      const mayPass = channel !== 'keyring' && this.sharesFacts(peer)
      return mayPass ? null : 'the two nodes are not known to be in one cluster'
    }
    if (ours !== theirs) return 'the two nodes belong to different clusters'
    const own = this.#membership.get(this.#self)
    const isOn = own !== undefined && announced(own).onSince > 0
    // A node changes keys only with rules that a leader has confirmed, and it needs them to stay connected.
    const isBehind = isOn && direction === 'in' && channel !== 'keyring' && !this.#isClosed(peer)
    return isBehind ? NOT_ENFORCING : null
  }

  /** Whether the services and events of a peer count here. Without access control on either side, they always do. */
  sharesFacts(peer: PeerId): boolean {
    const ours = this.#clusters.get(this.#self)
    if (peer === this.#self || (ours !== undefined && ours === this.#clusters.get(peer))) return true
    return !this.#isClosed(this.#self) && !this.#isClosed(peer)
  }

  /** Calls `listener` when the answers about a peer may have changed. The id of this node stands for all peers. */
  onChange(listener: (peer: PeerId) => void): void {
    this.#listeners.add(listener)
  }

  #isClosed(id: PeerId): boolean {
    const member = this.#membership.get(id)
    return member !== undefined && isClosed(member)
  }

  #prune(): void {
    for (const id of this.#clusters.keys())
      if (this.#membership.get(id) === undefined) this.#clusters.delete(id)
  }

  #follow(member: Member, previous: Member | undefined): void {
    const { id, meta } = member
    if (previous === undefined) this.#prune()
    if (meta.cluster) this.#clusters.set(id, sideOf(member))
    if (
      previous !== undefined &&
      sideOf(previous) === sideOf(member) &&
      isClosed(previous) === isClosed(member)
    )
      return
    this.#listeners.notify(id)
  }
}

/** A host that has missed a takeover has outdated rules and leases, so it counts as another cluster until it has given way. */
function sideOf({ meta }: Member): string {
  return `${meta.cluster} ${roundOf(Number(meta.era) || 0)}`
}

/**
 * Whether this node has strayed among the members of another cluster that has access control. The one that was recovered
 * from the other, or else the larger one, is never shut out: one stray host must not stop it.
 */
export function isShutOut(
  members: readonly Member[],
  { clusterId, peers }: Pick<ConsensusStatus, 'clusterId' | 'peers'>,
): boolean {
  if (clusterId === null) return false
  const sides = Map.groupBy(members, ({ meta }) => meta.cluster ?? '')
  const ownSize = Math.max(peers.length, sides.get(clusterId)?.length ?? 0)
  return sides.entries().some(([id, side]) => {
    if (id === '' || isOwnOrOrigin(clusterId, id)) return false
    const prevails = supersedes(id, clusterId) || side.length >= ownSize
    return prevails && side.some((member) => member.status !== 'left' && isClosed(member))
  })
}
