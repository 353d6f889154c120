import { compareVersions } from '../../../discovery/catalog/delta.ts'
import type { RecordVersion } from '../../../discovery/catalog/types.ts'
import type { MemberStatus } from '../../../discovery/membership/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import type { Timers } from '../../../runtime/clock.ts'

/** What {@link PartitionGuard} works with. */
export interface GuardCollaborators {
  /** Milliseconds since this node heard from the Raft leader; null if it knows none. */
  leaderContactMs(): number | null
  statusOf(host: PeerId): MemberStatus | undefined
  /** The version of a host's record in this node's catalog. */
  heldVersion(host: PeerId): RecordVersion | undefined
  /** Asks a host for the version of its record. Null: it answers, but is too old to tell. Rejects if it does not answer in time. */
  askVersion(host: PeerId): Promise<RecordVersion | null>
  readonly clock: Pick<Timers, 'now'>
}

interface Host {
  /** When this node last had reason to think that it misses news of the host; null once that is settled. */
  staleAt: number | null
  /** Since when the membership has not called it alive. */
  lostAt: number | null
  /** Since when questions have gone without an answer. */
  unansweredAt: number | null
  /** When the next question may be sent. */
  asksAt: number
  answer: { readonly askedAt: number; readonly version: RecordVersion | null } | null
}

/** An election is over sooner, so the death of a leader ends no connection. */
const LEADERLESS_MS = 3000
/** Hosts are asked once the leader has been silent for this long. Then their silence is known when `LEADERLESS_MS` is over. */
const ASKS_AFTER_MS = 1200
const SILENT_MS = LEADERLESS_MS - ASKS_AFTER_MS
const ASKS_EVERY_MS = 500
/** By then the side without a quorum has stopped: its leader steps down within 2 s, and `LEADERLESS_MS` follows. */
export const OTHER_SIDE_STOPS_MS = 6000
/** With a leader for this long, the catalog has been compared with that of a peer. */
const SETTLES_MS = 7000

/**
 * Knows whether this node may be on the wrong side of a partition from the hosts of some copies, where another primary may have been
 * promoted. Without a leader it asks these hosts itself, because in a large cluster the membership gets to each of them late.
 */
export class PartitionGuard {
  readonly #with: GuardCollaborators
  readonly #hosts = new Map<PeerId, Host>()
  #leaderAt = Number.NEGATIVE_INFINITY
  #lookedAt: number

  constructor(collaborators: GuardCollaborators) {
    this.#with = collaborators
    this.#lookedAt = collaborators.clock.now()
  }

  /** Brings the verdicts on these other hosts up to date, and forgets the rest. Call it several times a second. */
  look(hosts: ReadonlySet<PeerId>): void {
    const now = this.#with.clock.now()
    const stoodStill = now - this.#lookedAt >= OTHER_SIDE_STOPS_MS
    this.#lookedAt = now
    const contactMs = this.#with.leaderContactMs()
    if (contactMs !== null) this.#leaderAt = Math.max(this.#leaderAt, now - contactMs)
    const isLeaderless = now - this.#leaderAt >= LEADERLESS_MS
    for (const id of this.#hosts.keys()) if (!hosts.has(id)) this.#hosts.delete(id)
    for (const id of hosts) {
      const known = this.#hosts.get(id)
      const host = known ?? { staleAt: null, lostAt: null, unansweredAt: null, asksAt: now, answer: null }
      this.#hosts.set(id, host)
      host.lostAt = this.#with.statusOf(id) === 'alive' ? null : (host.lostAt ?? now)
      const isSilent = host.lostAt !== null || now - (host.unansweredAt ?? now) >= SILENT_MS
      if (known ? stoodStill || (isLeaderless && isSilent) : isLeaderless) host.staleAt = now
      else if (this.#isSettled(id, host, isLeaderless ? null : now)) host.staleAt = null
      if (host.staleAt !== null || now - this.#leaderAt >= ASKS_AFTER_MS) this.#ask(id, host, now)
      else host.unansweredAt = null
    }
  }

  /** Whether the copies of a host may have other tags than this node thinks. */
  mayBeStale(host: PeerId): boolean {
    return (this.#hosts.get(host)?.staleAt ?? null) !== null
  }

  /** Whether a host was lost so recently that nodes on its side may still use its copies. */
  isJustLost(host: PeerId): boolean {
    const lostAt = this.#hosts.get(host)?.lostAt ?? null
    return lostAt !== null && this.#lookedAt - lostAt < OTHER_SIDE_STOPS_MS
  }

  /** A leader is not enough: after a partition it is back before the catalog is. `ledAt` is null without one. */
  #isSettled(id: PeerId, { staleAt, answer }: Host, ledAt: number | null): boolean {
    if (staleAt === null || (ledAt !== null && ledAt - staleAt >= SETTLES_MS)) return true
    if (answer === null || answer.askedAt < staleAt) return false
    const held = this.#with.heldVersion(id)
    return answer.version === null || (held !== undefined && compareVersions(held, answer.version) >= 0)
  }

  #ask(id: PeerId, host: Host, askedAt: number): void {
    if (askedAt < host.asksAt) return
    host.asksAt = Number.POSITIVE_INFINITY
    host.unansweredAt ??= askedAt
    const answered = (version: RecordVersion | null): void => {
      host.unansweredAt = null
      host.answer = { askedAt, version }
    }
    void this.#with
      .askVersion(id)
      .then(answered, () => undefined)
      .finally(() => {
        host.asksAt = askedAt + ASKS_EVERY_MS
      })
  }
}
