import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { Contribution } from '../instance/contribution.ts'

/** New contributions by {@link identity}; `undefined` for an instance that is gone. An entry may repeat what is known. */
export type ContributionChanges = ReadonlyMap<string, Contribution | undefined>

/** Names an instance in the whole cluster. */
export function identity({ instance }: Contribution): string {
  return `${instance.node.record.id} ${instance.service.id}`
}

/** Follows changes, and knows which load balancers ("http.services.web") have servers. */
export class Servers {
  readonly #byIdentity = new Map<string, Contribution>()
  readonly #byBalancer = new Map<string, readonly Contribution[]>()

  /** How many load balancers have a server. */
  get balancerCount(): number {
    return this.#byBalancer.size
  }

  serves(balancer: string): boolean {
    return this.#byBalancer.has(balancer)
  }

  get(id: string): Contribution | undefined {
    return this.#byIdentity.get(id)
  }

  /** Applies the changes. Returns the load balancers that have lost their last server, with the instances that had them. */
  *take(changes: ContributionChanges): Steps<ReadonlyMap<string, readonly Contribution[]>> {
    const lost = new Map<string, readonly Contribution[]>()
    yield* visiting(changes, ([id, next]) => {
      const old = this.#byIdentity.get(id)
      if (next === undefined) this.#byIdentity.delete(id)
      else this.#byIdentity.set(id, next)
      for (const key of servedBy(old)) {
        const members = this.#byBalancer.get(key) ?? []
        lost.getOrInsert(key, members)
        const others = members.filter((each) => each !== old)
        if (others.length > 0) this.#byBalancer.set(key, others)
        else this.#byBalancer.delete(key)
      }
    })
    yield* visiting(changes.values(), (next) => {
      for (const key of servedBy(next))
        this.#byBalancer.set(key, (this.#byBalancer.get(key) ?? []).concat(next as Contribution))
    })
    for (const key of lost.keys()) if (this.serves(key)) lost.delete(key)
    return lost
  }
}

function servedBy(contribution: Contribution | undefined): readonly string[] {
  return [...(contribution?.servers ?? [])].flatMap(([key, servers]) => (servers.length > 0 ? key : []))
}
