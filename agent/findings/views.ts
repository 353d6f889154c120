import type { Member } from '../../discovery/membership/types.ts'
import type { NodeReports } from '../../discovery/mesh/reports.ts'
import type { Clock } from '../../runtime/clock.ts'
import { type Finding, isFinding } from './finding.ts'

const REPORT = 'findings'
const ASK_MS = 1000
const PROBE_MS = 6000
const NODES_MAX = 128
const FINDINGS_MAX = 200
/** Subscribers get a new view when the last one is this old. */
const STALE_MS = 10_000

/** What one node alone knows. */
export interface View {
  readonly findings: readonly Finding[]
  /** How far its wall clock is ahead of ours. */
  readonly clockAheadMs: number
  /** For how long nobody has asked it for routes; null if it serves none. */
  readonly unpolledMs: number | null
}

/** The views of the other living nodes by name; null for one that gave none. */
export type Views = ReadonlyMap<string, View | null>

type Peer = Pick<Member, 'id' | 'name'>

interface ViewCollaborators {
  readonly reports: Pick<NodeReports, 'ask' | 'offer'>
  /** The other living nodes. */
  readonly others: () => readonly Peer[]
  /** A text that changes when the services of this node do. */
  readonly versionOf: (name: string) => string
  readonly unpolledMs: () => number | null
  readonly clock: Clock
}

/** Exchanges views with the other nodes. Nothing is sent unless somebody asks for findings. */
export class PeerViews {
  readonly #with: ViewCollaborators
  #known = new Map<string, { view: View | null; version: string; askedAt: number; isAsking: boolean }>()

  constructor(collaborators: ViewCollaborators) {
    this.#with = collaborators
  }

  /** Answers the other nodes with these findings. */
  offer(own: (probe: boolean) => Promise<readonly Finding[]>): void {
    const { reports, clock, unpolledMs } = this.#with
    reports.offer(REPORT, async (question) => ({
      findings: (await own(Object(question).probe === true)).slice(0, FINDINGS_MAX),
      wallMs: clock.wall(),
      unpolledMs: unpolledMs(),
    }))
  }

  /** Asks all now. Never rejects. */
  async ask(probe: boolean): Promise<Views> {
    const asked = this.#with
      .others()
      .map(async (peer, i) => [peer.name, i < NODES_MAX ? await this.#ask(peer, probe) : null] as const)
    return new Map(await Promise.all(asked))
  }

  /** The views of the last `refresh`, so that a node that hangs delays no news about it. */
  known(): Views {
    return new Map(this.#with.others().map(({ id, name }) => [name, this.#known.get(id)?.view ?? null]))
  }

  /** Asks the nodes whose view is old or whose services have changed, and calls `onView` for each answer. Never rejects. */
  async refresh(onView: () => void): Promise<void> {
    const { others, versionOf, clock } = this.#with
    const before = this.#known
    this.#known = new Map()
    const asked = others()
      .slice(0, NODES_MAX)
      .map(async (peer) => {
        const entry = before.get(peer.id) ?? { view: null, version: '', askedAt: -STALE_MS, isAsking: false }
        this.#known.set(peer.id, entry)
        const version = versionOf(peer.name)
        if (entry.isAsking || (entry.version === version && clock.now() - entry.askedAt < STALE_MS)) return
        Object.assign(entry, { version, askedAt: clock.now(), isAsking: true })
        // One lost answer must not end the findings of a node.
        entry.view = (await this.#ask(peer, false)) ?? entry.view
        entry.isAsking = false
        onView()
      })
    await Promise.all(asked)
  }

  async #ask({ id, name }: Peer, probe: boolean): Promise<View | null> {
    const { reports, clock } = this.#with
    const answer = await reports
      .ask(id, REPORT, { probe }, { timeoutMs: probe ? PROBE_MS : ASK_MS })
      .catch(() => null)
    const { findings, wallMs, unpolledMs } = Object(answer)
    if (!Array.isArray(findings) || typeof wallMs !== 'number') return null
    return {
      findings: findings
        .slice(0, FINDINGS_MAX)
        .filter(isFinding)
        .map((each) => ({ ...each, toldBy: name })),
      clockAheadMs: wallMs - clock.wall(),
      unpolledMs: typeof unpolledMs === 'number' ? unpolledMs : null,
    }
  }
}
