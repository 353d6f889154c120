import { type Steps, visiting } from '../../runtime/steps.ts'
import { type Changes, Servers } from './changes.ts'
import type { Contribution } from './instance/contribution.ts'

/** An agent takes at most 9 s to stop, and a few to start. */
const RESTART_MS = 20_000

/**
 * Keeps the last servers of a load balancer while the agent of their host restarts. An agent that stops takes its instances out
 * of the catalog, although they run on. If the host has left for good, this does no harm: the alternative is no server at all.
 */
export class Restarts {
  /** By the identity of the instance. */
  readonly #away = new Map<string, { readonly contribution: Contribution; readonly untilMs: number }>()
  readonly #given = new Servers()
  #lookedAtMs = Number.NEGATIVE_INFINITY
  #dueMs = Number.POSITIVE_INFINITY

  /** Notes that the last contributions are still current. True if the last answer of `apply` is out of date all the same. */
  look(nowMs: number): boolean {
    this.#lookedAtMs = nowMs
    return nowMs >= this.#dueMs
  }

  /**
   * The changes without the loss of nodes that have just left, if their load balancers have no other server; and the ends of
   * such delays.
   * @param hasNode null: nothing is kept
   */
  *apply(changes: Changes, hasNode: ((name: string) => boolean) | null, nowMs: number): Steps<Changes> {
    // Counted from the last look, so that a node which nobody polls does not bring back what left an hour ago.
    const untilMs = this.#lookedAtMs + RESTART_MS
    yield* visiting(changes, ([id, next]) => {
      const contribution = this.#given.get(id)
      if (next !== undefined) this.#away.delete(id)
      else if (contribution?.excluded === null && contribution.placement.retries !== false) {
        if (hasNode?.(contribution.instance.node.record.name) === false)
          this.#away.set(id, { contribution, untilMs })
      }
    })
    yield* this.#given.take(changes)
    this.#lookedAtMs = nowMs
    this.#dueMs = Number.POSITIVE_INFINITY
    if (this.#away.size === 0) return changes
    const passed = new Map(changes)
    yield* visiting(this.#away, ([id, { contribution, untilMs }]) => {
      const isOver =
        hasNode === null ||
        untilMs <= nowMs ||
        contribution.servers.keys().some((key) => this.#given.serves(key))
      passed.set(id, isOver ? undefined : contribution)
      if (isOver) this.#away.delete(id)
      else this.#dueMs = Math.min(this.#dueMs, untilMs)
    })
    return passed
  }
}
