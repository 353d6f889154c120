import { SHUTDOWN_META } from '../../../discovery/membership/shutdown.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import {
  ADDRESS_NETWORKS,
  LACKS_ADDRESSES,
  MEMORY_MIB,
  MOUNTS_SOURCES,
  RUNS_PROJECTS,
} from '../model/labels.ts'
import type { Node } from './cluster.ts'

/** How long after gossip first suspects a silent host the scheduler counts that host as lost. */
const SILENT_MS = 6000
/**
 * If gossip declares a member failed within this time, the member has refused a connection: its agent
 * is down, but its host and containers still run. A silent member would have stayed suspect for 4 s.
 */
const REFUSAL_MS = 1500
/** How long the scheduler waits before it counts a host as lost if only its agent or Docker has stopped, as during an upgrade. */
const RESTART_MS = 20_000
/** A leader election takes less than this. After a longer time without a leader, this node may itself have been partitioned. */
const LEADERLESS_MS = 10_000
/** How long no host counts as lost after the agent's start or a long time without a leader. Partitioned members reconnect within 10 s. */
const SETTLING_MS = 12_000

type Seen = Pick<Member, 'name' | 'status' | 'meta'>

/** Decides whether a host is lost or only briefly away, from the gossip that this node has seen. Times are monotonic milliseconds. */
export class Presence {
  /** For each member that is not up: when it was first seen down, and whether only its agent has stopped while the host still runs. */
  #down = new Map<string, { readonly since: number; readonly isAgentOnly: boolean }>()
  /** For each member whose agent does not answer: when that was first seen. */
  readonly #silentSince = new Map<string, number>()
  #leaderlessSince: number | null = Number.NEGATIVE_INFINITY
  #settledAt = Number.POSITIVE_INFINITY

  /** Notes a member's status. Call it whenever a member changes. */
  see(member: Seen, now: number): void {
    if (member.status === 'alive') this.#silentSince.delete(member.name)
    else this.#silentSince.getOrInsert(member.name, now)
    if (isUp(member)) return void this.#down.delete(member.name)
    const { since = now, isAgentOnly = false } = this.#down.get(member.name) ?? {}
    this.#down.set(member.name, {
      since,
      isAgentOnly: isAgentOnly || (member.status === 'failed' && now - since < REFUSAL_MS),
    })
  }

  /** Returns for how long a member has at least been silent; undefined if it answers. */
  silentMsOf(name: string, now: number): number | undefined {
    const since = this.#silentSince.get(name)
    return since === undefined ? undefined : now - since
  }

  /** Notes whether the cluster has a leader. Call it whenever the leader changes. */
  seeLeader(hasLeader: boolean, now: number): void {
    if (!hasLeader) this.#leaderlessSince ??= now
    if (!hasLeader || this.#leaderlessSince === null) return
    if (now - this.#leaderlessSince >= LEADERLESS_MS) this.#settledAt = now + SETTLING_MS
    this.#leaderlessSince = null
  }

  /** Tells whether gossip has had the time to find all living members since the agent's start or a long time without a leader. */
  isSettled(now: number): boolean {
    return this.#leaderlessSince === null && now >= this.#settledAt
  }

  /** Converts the gossip members into the nodes on which the scheduler places projects. Of two members with one name, the living one is used. */
  nodes<M extends Seen>(
    members: readonly M[],
    factsOf: (member: M) => Pick<Node, 'meta' | 'addresses' | 'isCordoned' | 'isSetUp'>,
    now: number,
  ): readonly Node[] {
    const byName = new Map<string, M>()
    for (const member of members)
      if (byName.get(member.name)?.status !== 'alive') byName.set(member.name, member)
    this.#down = new Map(this.#down.entries().filter(([name]) => byName.has(name)))
    for (const name of this.#silentSince.keys()) if (!byName.has(name)) this.#silentSince.delete(name)
    return [...byName.values()].map((member) => {
      this.see(member, now)
      const networks = member.meta[ADDRESS_NETWORKS]?.split(',').filter(Boolean)
      const memoryBytes = Number(member.meta[MEMORY_MIB]) * 2 ** 20
      return {
        name: member.name,
        status: this.#statusOf(member, now),
        isAlive: member.status === 'alive',
        platform: member.meta[RUNS_PROJECTS] ?? null,
        mountsSources: member.meta[MOUNTS_SOURCES] !== undefined,
        lacksAddresses: member.meta[LACKS_ADDRESSES] !== undefined,
        ...(networks && { networks }),
        ...(memoryBytes > 0 && { memoryBytes }),
        ...(SHUTDOWN_META in member.meta && { isShuttingDown: true }),
        ...(member.status === 'left' && { hasLeft: true }),
        priority: Number(member.meta.priority ?? '100'),
        ...factsOf(member),
      }
    })
  }

  #statusOf(member: Seen, now: number): Node['status'] {
    if (isUp(member)) return 'up'
    if (member.status === 'suspect' || !this.isSettled(now)) return 'away'
    const { since = now, isAgentOnly = false } = this.#down.get(member.name) ?? {}
    return now - since >= (member.status === 'failed' && !isAgentOnly ? SILENT_MS : RESTART_MS)
      ? 'lost'
      : 'away'
  }
}

function isUp({ status, meta }: Seen): boolean {
  return status === 'alive' && meta[RUNS_PROJECTS] !== undefined
}
