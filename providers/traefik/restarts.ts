import { identity, withServers } from './guard.ts'
import type { Contribution } from './instance/contribution.ts'

/** An agent takes at most 9 s to stop, and a few to start. */
const RESTART_MS = 20_000

/**
 * Keeps the last servers of a load balancer while the agent of their host restarts. An agent that stops takes its instances out
 * of the catalog, although they run on. If the host has left for good, this does no harm: the alternative is no server at all.
 */
export class Restarts {
  /** By {@link identity}. */
  readonly #away = new Map<string, { readonly contribution: Contribution; readonly untilMs: number }>()
  #last: readonly Contribution[] = []
  #lookedAtMs = Number.NEGATIVE_INFINITY
  #dueMs = Number.POSITIVE_INFINITY

  /** Notes that the last contributions are still current. True if the last answer of `apply` is out of date all the same. */
  look(nowMs: number): boolean {
    this.#lookedAtMs = nowMs
    return nowMs >= this.#dueMs
  }

  /** The contributions, and those of nodes that have just left whose load balancers have no other server. */
  apply(
    given: readonly Contribution[],
    hasNode: (name: string) => boolean,
    nowMs: number,
  ): readonly Contribution[] {
    // Counted from the last look, so that a node which nobody polls does not bring back what left an hour ago.
    const untilMs = this.#lookedAtMs + RESTART_MS
    for (const contribution of this.#last) {
      if (contribution.excluded !== null || contribution.placement.retries === false) continue
      if (!hasNode(contribution.instance.node.record.name))
        this.#away.set(identity(contribution), { contribution, untilMs })
    }
    this.#last = given
    this.#lookedAtMs = nowMs
    this.#dueMs = Number.POSITIVE_INFINITY
    if (this.#away.size === 0) return given
    for (const each of given) if (!each.gone) this.#away.delete(identity(each))
    const served = withServers(given)
    for (const [key, { contribution, untilMs }] of this.#away) {
      if (untilMs <= nowMs || contribution.servers.keys().some((name) => served.has(name)))
        this.#away.delete(key)
      else this.#dueMs = Math.min(this.#dueMs, untilMs)
    }
    return [...given, ...this.#away.values().map(({ contribution }) => contribution)]
  }
}
