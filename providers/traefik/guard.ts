import { lacksRequirement } from '../../discovery/catalog/requirements.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Contribution } from './instance/contribution.ts'

/** How much may vanish at once, and how long a larger loss is held back. */
export interface GuardOptions {
  /** Percentage of load balancers with servers that may lose their last server at once. */
  readonly percent: number
  /** 0 = nothing is held back. */
  readonly holdMs: number
}

/** What {@link Guard} lets through. */
interface Guarded {
  readonly contributions: readonly Contribution[]
  /** Load balancers ("http.services.web") that keep their lost servers. */
  readonly held: readonly string[]
}

/** The loss of fewer load balancers than this is an ordinary outage. */
const LOST_MIN = 3
/** A hold ends at a multiple of this on the wall clock, so that nodes end it together even if they began it one by one. */
const END_MS = 10_000

/**
 * Holds back a mass disappearance. If many load balancers lose their last server at once, this node has probably lost sight
 * of the others. The load balancers then keep their servers for a while. That does no harm, because the alternative is no
 * server at all. A load balancer is not held if it has a server left, if its node was cordoned or lacks what the copy requires,
 * or if its copy is being drained.
 */
export class Guard {
  readonly #clock: Clock
  #options: GuardOptions
  /** The instances that last had servers, by load balancer. */
  #good: ReadonlyMap<string, readonly Contribution[]> = new Map()
  #until: { readonly now: number; readonly wall: number } | null = null

  constructor(options: GuardOptions, clock: Clock) {
    this.#options = options
    this.#clock = clock
  }

  configure(options: GuardOptions): void {
    this.#options = options
  }

  /** True if the last answer of `apply` is out of date although its input has not changed. */
  get isDue(): boolean {
    return this.#until !== null && this.#isOver(this.#until)
  }

  apply(contributions: readonly Contribution[]): Guarded {
    const current = withServers(contributions)
    const lost = this.#lost(current, contributions)
    const tooMany = lost.length >= LOST_MIN && lost.length * 100 > this.#options.percent * this.#good.size
    if (!tooMany || this.#options.holdMs === 0 || this.isDue) {
      this.#until = null
      this.#good = current
      return { contributions, held: [] }
    }
    this.#until ??= this.#end()
    const kept = lost.map((key) => [key, this.#good.get(key) ?? []] as const)
    this.#good = new Map([...current, ...kept])
    const replaced = new Map(contributions.map((each) => [identity(each), each]))
    for (const [, members] of kept) for (const member of members) replaced.set(identity(member), member)
    return { contributions: [...replaced.values()], held: lost.toSorted() }
  }

  #lost(current: ReadonlyMap<string, unknown>, contributions: readonly Contribution[]): readonly string[] {
    const missing = [...this.#good.keys()].filter((key) => !current.has(key))
    if (missing.length === 0) return []
    const now = new Map(contributions.map((each) => [identity(each), each]))
    return missing.filter((key) =>
      (this.#good.get(key) ?? []).some((before) => {
        const after = now.get(identity(before))
        return after === undefined || !isWithdrawn(after)
      }),
    )
  }

  #end(): { readonly now: number; readonly wall: number } {
    const { holdMs } = this.#options
    const step = Math.min(END_MS, holdMs)
    const wall = Math.ceil((this.#clock.wall() + holdMs) / step) * step
    // If the wall clock is set back in the meantime, the monotonic clock ends the hold.
    return { wall, now: this.#clock.now() + holdMs + step }
  }

  #isOver({ now, wall }: { readonly now: number; readonly wall: number }): boolean {
    return this.#clock.wall() >= wall || this.#clock.now() >= now
  }
}

function isWithdrawn({ instance, placement }: Contribution): boolean {
  return instance.node.cordoned || placement.drain === true || lacksRequirement(instance)
}

/** The instances that have servers, by load balancer. */
export function withServers(
  contributions: readonly Contribution[],
): ReadonlyMap<string, readonly Contribution[]> {
  const result = new Map<string, Contribution[]>()
  for (const contribution of contributions) {
    for (const [key, servers] of contribution.servers) {
      if (servers.length === 0) continue
      const list = result.get(key)
      if (list === undefined) result.set(key, [contribution])
      else list.push(contribution)
    }
  }
  return result
}

/** Names an instance in the whole cluster. */
export function identity({ instance }: Contribution): string {
  return `${instance.node.record.id} ${instance.service.id}`
}
