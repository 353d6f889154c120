import type { Session } from '../../../consensus/client.ts'
import type { Catalog, CatalogNode } from '../../../discovery/catalog/types.ts'
import { checkIds, type SessionFault, sessionFault } from './session-checks.ts'

/** A session that must end, and why. */
export interface SessionEnd {
  readonly id: string
  readonly node: string
  readonly fault: SessionFault
}

/** One start of an agent, identified by its catalog record, and when this node first saw it. */
interface Start {
  readonly key: string
  readonly since: number
}

/**
 * Decides which sessions have lost what they depend on. A reported fault counts at once: the membership says that the node
 * failed, or a check is critical. Something missing counts only after `graceMs`, because an agent that restarts leaves and comes
 * back, and its services may be registered again one after the other. For the same time after the start of an agent its critical
 * checks do not count either, so that they can recover. They do count for a session made after the start, because its checks
 * passed then. Pure: every call gets the time of a monotonic clock.
 */
export class SessionFaults {
  readonly #graceMs: number
  readonly #starts = new Map<string, Start>()
  /** Since when each faulty session has its fault. */
  readonly #since = new Map<string, number>()
  /** For each session, the start of its agent after which it was made; null if that is not known. */
  readonly #madeUnder = new Map<string, string | null>()

  /** The nodes behind `#starts`. The list is the same object until one changes. */
  #noted: readonly CatalogNode[] | null = null

  constructor(options: { readonly graceMs: number }) {
    this.#graceMs = options.graceMs
  }

  /** Forgets everything. Call it after a pause, in which anything may have happened. */
  restart(): void {
    this.#noted = null
    this.#starts.clear()
    this.#since.clear()
    this.#madeUnder.clear()
  }

  /**
   * Notes which agents have (re)started and which sessions are new. Call it regularly on every node, so that a new leader knows.
   */
  observe(catalog: Pick<Catalog, 'nodes'>, all: readonly Session[], now: number): void {
    this.#noteStarts(catalog, now)
    const sessions = all.filter((session) => checkIds(session).length > 0)
    const ids = new Set(sessions.map(({ id }) => id))
    for (const id of this.#madeUnder.keys()) if (!ids.has(id)) this.#madeUnder.delete(id)
    for (const { id, node } of sessions) {
      if (this.#madeUnder.has(id)) continue
      const start = this.#starts.get(node)
      // The session is new since the last call. If the agent had started before that, the session was made after that start.
      this.#madeUnder.set(id, start !== undefined && start.since < now ? start.key : null)
    }
  }

  #noteStarts(catalog: Pick<Catalog, 'nodes'>, now: number): void {
    const nodes = catalog.nodes()
    if (nodes === this.#noted) return
    this.#noted = nodes
    const living = nodes.filter(({ alive }) => alive)
    const names = new Set(living.map(({ record }) => record.name))
    for (const name of this.#starts.keys()) if (!names.has(name)) this.#starts.delete(name)
    for (const { record } of living) {
      const key = `${record.id} ${record.version.incarnation}`
      if (this.#starts.get(record.name)?.key !== key) this.#starts.set(record.name, { key, since: now })
    }
  }

  /** The sessions to end now. Those that name no checks are never among them, because they end only by their TTL. */
  toEnd(sessions: readonly Session[], catalog: Pick<Catalog, 'node' | 'nodes'>, now: number): SessionEnd[] {
    const checked = sessions.filter((session) => checkIds(session).length > 0)
    const ends: SessionEnd[] = []
    const faulty = new Set<string>()
    for (const session of checked) {
      const fault = sessionFault(session, catalog)
      if (fault === null) continue
      faulty.add(session.id)
      const since = this.#since.get(session.id) ?? now
      this.#since.set(session.id, since)
      const isOver = now - since >= this.#graceMs
      if (isOver || this.#isSure(fault, session, now)) {
        ends.push({ id: session.id, node: session.node, fault })
      }
    }
    for (const id of this.#since.keys()) if (!faulty.has(id)) this.#since.delete(id)
    return ends
  }

  /** Whether the fault counts at once. */
  #isSure(fault: SessionFault, { id, node }: Session, now: number): boolean {
    if (fault.kind === 'node-failed') return true
    if (fault.kind !== 'check-critical') return false
    const start = this.#starts.get(node)
    if (start === undefined) return false
    return now - start.since >= this.#graceMs || this.#madeUnder.get(id) === start.key
  }
}
