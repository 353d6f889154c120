import { backoffMs } from '../../../runtime/backoff.ts'
import type { Problem } from '../plan/desired.ts'
import type { Step, ZonePlan } from '../plan/planner.ts'
import type { DnsChange, DnsRefusal } from '../writer.ts'
import { subjectOf } from '../writing/obstacles.ts'

/** When names that nobody asks for are deleted. */
export interface DeletionLimits {
  readonly deleteAfterMs: number
  /** If more names than this are to go, none goes without an operator. */
  readonly deletionsMax: number
}

/** A step, and why it is not taken now; null if it is. */
export type TimedStep = Step & { readonly waits: string | null }

const REPEAT = { firstMs: 500, maxMs: 5 * 60_000 }
/** A change that was applied this often without effect is reported. Before that, the list of the service may just lag. */
const ATTEMPTS_QUIET = 3

/**
 * Holds back two kinds of steps: deletions of names, and changes that were tried in vain. It lives in the memory of the holder
 * of the lease, so a new holder waits anew. Times are milliseconds of a monotonic clock.
 */
export class SafetyLimits {
  readonly #limits: DeletionLimits
  #unwantedSince: ReadonlyMap<string, number> = new Map()
  readonly #tried = new Map<
    string,
    { readonly count: number; readonly againAt: number; readonly refusal: string | null }
  >()
  /** Why the changes of these names failed, since the service last took one. */
  readonly #failed = new Map<string, string>()

  constructor(limits: DeletionLimits) {
    this.#limits = limits
  }

  /** @param unheard failed nodes whose services this node does not know */
  judge(
    plan: ZonePlan,
    unheard: readonly string[],
    now: number,
  ): { readonly steps: readonly TimedStep[]; readonly problems: readonly Problem[] } {
    this.#unwantedSince = new Map(
      plan.leftovers.map(({ name }) => [name, this.#unwantedSince.get(name) ?? now]),
    )
    const all = [...plan.steps, ...plan.leftovers]
    const keys = new Set(all.map(keyOf))
    for (const key of this.#tried.keys()) if (!keys.has(key)) this.#tried.delete(key)
    const names = new Set(all.map(({ name }) => name))
    for (const name of this.#failed.keys()) if (!names.has(name)) this.#failed.delete(name)
    const problems: Problem[] = []
    const steps = all.map((step) => {
      const { count = 0, againAt = now, refusal = null } = this.#tried.get(keyOf(step)) ?? {}
      if (refusal !== null || count >= ATTEMPTS_QUIET) {
        const message =
          refusal ??
          'the service takes the change and then shows the old record; does another program write it?'
        problems.push({ name: step.name, message })
      }
      const waits =
        this.#whyNotDeleted(step.name, unheard, now) ??
        (now < againAt ? `next attempt in ${seconds(againAt - now)}` : null)
      return { ...step, waits }
    })
    return { steps, problems }
  }

  /** Whether so many names are to go that an operator has to agree. */
  get needsConsent(): boolean {
    return this.#unwantedSince.size > this.#limits.deletionsMax
  }

  /** Why the service takes no write, while a change waits for it; null otherwise. */
  get writeFailure(): string | null {
    return this.#failed.values().next().value ?? null
  }

  /** Notes that these steps were sent. One that is in the next plan again has had no effect. */
  tried(steps: readonly Step[], refusals: readonly DnsRefusal[], now: number): void {
    if (refusals.length < steps.length) this.#failed.clear()
    for (const { name } of steps) this.#failed.delete(name)
    for (const { change, kind, why } of refusals)
      if (kind === 'failed') this.#failed.set(subjectOf(change).name, why)
    const refused = new Map(refusals.map(({ change, why }) => [keyOf(change), why]))
    for (const key of steps.map(keyOf)) {
      const count = this.#tried.get(key)?.count ?? 0
      const againAt = now + backoffMs(REPEAT, count)
      this.#tried.set(key, { count: count + 1, againAt, refusal: refused.get(key) ?? null })
    }
  }

  #whyNotDeleted(name: string, unheard: readonly string[], now: number): string | null {
    const since = this.#unwantedSince.get(name)
    if (since === undefined) return null
    const { deleteAfterMs, deletionsMax } = this.#limits
    if (this.needsConsent)
      return `${this.#unwantedSince.size} names are to go, and public_dns.deletions_max is ${deletionsMax}`
    if (unheard.length > 0) return `the failed node ${unheard[0]} may still ask for it`
    const leftMs = since + deleteAfterMs - now
    return leftMs > 0 ? `in ${seconds(leftMs)} (public_dns.delete_after)` : null
  }
}

/** The same text for the same change. */
export function keyOf({ before, after }: DnsChange): string {
  return [before, after].map((set) => set && [set.name, set.ttlSeconds, set.proxied, ...set.values]).join(' ')
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1000)} s`
}
