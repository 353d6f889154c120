import { lacksRequirement } from '../../../discovery/catalog/requirements.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { Contribution } from '../instance/contribution.ts'
import { type ContributionChanges, identity, Servers } from './changes.ts'

/** How much may vanish at once, and how long a larger loss is held back. */
export interface GuardOptions {
  /** Percentage of load balancers with servers that may lose their last server at once. */
  readonly percent: number
  /** 0 = nothing is held back. */
  readonly holdMs: number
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
export class LossGuard {
  readonly #clock: Clock
  #options: GuardOptions
  readonly #given = new Servers()
  /** The instances that last had servers, by load balancer that is held. */
  readonly #lost = new Map<string, readonly Contribution[]>()
  /** The same instances by {@link identity}. They take the place of those that were given. */
  #kept: ReadonlyMap<string, Contribution> = new Map()
  #held: readonly string[] = []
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

  /** Load balancers ("http.services.web") that keep their lost servers, sorted. */
  get held(): readonly string[] {
    return this.#held
  }

  /** The changes that pass, and those that the beginning or the end of a hold makes. */
  *apply(changes: ContributionChanges): Steps<ContributionChanges> {
    const [given, lost] = [this.#given, this.#lost]
    const good = given.balancerCount + lost.size
    for (const [key, members] of yield* given.take(changes)) lost.set(key, members)
    yield* visiting(lost, ([key, members]) => {
      const isWanted = members.every((before) => isWithdrawn(given.get(identity(before))))
      if (isWanted || given.serves(key)) lost.delete(key)
    })
    const tooMany = lost.size >= LOST_MIN && lost.size * 100 > this.#options.percent * good
    const holds = tooMany && this.#options.holdMs > 0 && !this.isDue
    if (!holds) lost.clear()
    this.#until = holds ? (this.#until ?? this.#end()) : null
    this.#held = [...lost.keys()].sort()
    if (lost.size + this.#kept.size === 0) return changes
    const kept = new Map<string, Contribution>()
    yield* visiting(lost.values(), (members) => {
      for (const member of members) kept.set(identity(member), member)
    })
    const passed = new Map(changes)
    yield* visiting([...this.#kept.keys(), ...kept.keys()], (id) =>
      passed.set(id, kept.get(id) ?? given.get(id)),
    )
    this.#kept = kept
    return passed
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

function isWithdrawn(contribution: Contribution | undefined): boolean {
  if (contribution === undefined) return false
  const { instance, placement } = contribution
  return instance.node.cordoned || placement.drain === true || lacksRequirement(instance)
}
