import type { MemberStatus } from '../../../discovery/membership/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import type { Timers } from '../../../runtime/clock.ts'

/** What an agent has learnt since its start. */
export interface SyncProgress {
  /** It has compared its catalog with that of a peer, or has given up looking for one. */
  readonly isSynced: boolean
  /** A leader has confirmed that it has the whole log. */
  readonly hasCaughtUp: boolean
  /** The nodes of the Raft configuration. */
  readonly peers: readonly PeerId[]
  readonly members: readonly { readonly id: PeerId; readonly status: MemberStatus }[]
  hasRecord(node: PeerId): boolean
}

/** With a leader, a record that does not come in this time is one that this node refuses. */
const RECORDS_MS = 10_000

/**
 * Answers a function that tells whether the agent has heard of all copies since its start; once true, it stays true. That it has
 * compared its catalog is not enough: it may be alone, or its peer may have just started too. With a leader it needs the records of
 * the living nodes, and without one those of all.
 */
export function completeness(progress: () => SyncProgress, clock: Pick<Timers, 'now'>): () => boolean {
  let isComplete = false
  let caughtUpAt: number | null = null
  return () => {
    if (isComplete) return true
    const { isSynced, hasCaughtUp, peers, members, hasRecord } = progress()
    if (!isSynced || peers.length === 0) return false
    if (hasCaughtUp) caughtUpAt ??= clock.now()
    const statuses = new Map(members.map(({ id, status }) => [id, status]))
    const isKnown = (id: PeerId): boolean =>
      hasRecord(id) || statuses.get(id) === 'left' || (hasCaughtUp && statuses.get(id) === 'failed')
    isComplete =
      [...peers, ...statuses.keys()].every(isKnown) || clock.now() - (caughtUpAt ?? Infinity) >= RECORDS_MS
    return isComplete
  }
}
