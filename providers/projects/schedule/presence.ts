import type { Member } from '../../../discovery/membership/types.ts'
import { RUNS_PROJECTS } from '../project.ts'
import type { Node } from './cluster.ts'

/** How long a host may be silent: systemd has restarted a killed agent by then. Counted from the first suspicion. */
const SILENT_MS = 6000
/** How long an agent that has said goodbye, or an engine, may take to come back, as in an upgrade. */
const RESTART_MS = 20_000
/** An election is over by then. After a longer time without a leader, this node may itself have been cut off. */
const LEADERLESS_MS = 10_000
/** Members that were parted dial each other again within 10 s. */
const SETTLING_MS = 12_000

type Seen = Pick<Member, 'name' | 'status' | 'meta'>

/** Tells a host that is lost from one that is away for a moment, by what this node has seen. Times are monotonic milliseconds. */
export class Presence {
  /** When each member that is not up was first seen so. */
  #downSince = new Map<string, number>()
  #leaderlessSince: number | null = Number.NEGATIVE_INFINITY
  #settledAt = Number.POSITIVE_INFINITY

  /** Call it whenever a member changes. */
  see(member: Seen, now: number): void {
    if (isUp(member)) this.#downSince.delete(member.name)
    else if (!this.#downSince.has(member.name)) this.#downSince.set(member.name, now)
  }

  /** Call it whenever the leader changes. */
  seeLeader(hasLeader: boolean, now: number): void {
    if (!hasLeader) this.#leaderlessSince ??= now
    if (!hasLeader || this.#leaderlessSince === null) return
    if (now - this.#leaderlessSince >= LEADERLESS_MS) this.#settledAt = now + SETTLING_MS
    this.#leaderlessSince = null
  }

  /** Whether the membership has had the time to find all living members. */
  isSettled(now: number): boolean {
    return now >= this.#settledAt
  }

  /** The members as placement sees them. Of two with one name, the living one counts. */
  nodes<M extends Seen>(
    members: readonly M[],
    factsOf: (member: M) => Pick<Node, 'meta' | 'isCordoned'>,
    now: number,
  ): readonly Node[] {
    const byName = new Map<string, M>()
    for (const member of members)
      if (byName.get(member.name)?.status !== 'alive') byName.set(member.name, member)
    this.#downSince = new Map(this.#downSince.entries().filter(([name]) => byName.has(name)))
    return [...byName.values()].map((member) => {
      this.see(member, now)
      return {
        name: member.name,
        status: this.#statusOf(member, now),
        isAlive: member.status === 'alive',
        platform: member.meta[RUNS_PROJECTS] ?? null,
        priority: Number(member.meta.priority ?? '100'),
        ...factsOf(member),
      }
    })
  }

  #statusOf(member: Seen, now: number): Node['status'] {
    if (isUp(member)) return 'up'
    if (member.status === 'suspect' || !this.isSettled(now)) return 'away'
    const downMs = now - (this.#downSince.get(member.name) ?? now)
    return downMs >= (member.status === 'failed' ? SILENT_MS : RESTART_MS) ? 'lost' : 'away'
  }
}

function isUp({ status, meta }: Seen): boolean {
  return status === 'alive' && meta[RUNS_PROJECTS] !== undefined
}
