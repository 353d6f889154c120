import { priorityOf, tcpPriorityOf } from '../document/duplicates.ts'
import type { Objects } from '../parts/objects.ts'
import { mayOverlap, type RuleScope, scopeOf } from '../rules/scope.ts'
import { type JsonObject, objectAt } from '../syntax/json.ts'
import type { DocumentRouter } from './routers.ts'

/** A router with its place in the order in which Traefik tries them. */
export interface RankedRouter {
  readonly name: string
  readonly scope: RuleScope
  value: JsonObject
  priority: number
}

const SCOPES = new WeakMap<JsonObject, RuleScope>()

/** The routers of one section by their priorities. It inserts routers between them, and keeps the order of all that share requests. */
export class Ranking {
  readonly section: DocumentRouter['section']
  readonly #changed: JsonObject
  readonly #byName = new Map<string, RankedRouter>()
  readonly #byHost = new Map<string | null, RankedRouter[]>()

  /**
   * @param changed the routers that replace those of the document; every change is written to it
   * @param refused the routers whose rules do not tell their requests
   */
  constructor(
    section: Ranking['section'],
    served: Objects,
    changed: JsonObject,
    refused: ReadonlySet<string>,
  ) {
    this.section = section
    this.#changed = changed
    const values = new Map(
      [...(served.get(`${section}.routers`) ?? [])].map(([name, { value }]) => [name, value]),
    )
    for (const name of Object.keys(changed)) values.set(name, objectAt(changed, name))
    for (const [name, value] of values) {
      const router = this.rank(name, value)
      this.#insert(refused.has(name) ? { ...router, scope: scopeOf('') } : router)
    }
  }

  all(): readonly RankedRouter[] {
    return [...this.#byName.values()]
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Returns the place that a router would have, without adding it. */
  rank(name: string, value: JsonObject): RankedRouter {
    const scope = SCOPES.getOrInsertComputed(value, () => scopeOf(String(value.rule)))
    return { name, value, scope, priority: (this.section === 'tcp' ? tcpPriorityOf : priorityOf)(value) }
  }

  /** Returns the routers that may match a request within this scope. */
  overlapping(scope: RuleScope): readonly RankedRouter[] {
    const near =
      scope.hosts === null
        ? this.#byName.values()
        : new Set([...scope.hosts, null].flatMap((host) => this.#byHost.get(host) ?? []))
    return [...near].filter((other) => mayOverlap(scope, other.scope))
  }

  /** Adds a router for some requests of `upper`, which Traefik tries directly after that one. */
  addBelow(upper: RankedRouter, name: string, value: JsonObject): void {
    this.#makeRoomBelow(upper)
    this.#add(name, value, upper.scope, step(upper.priority, -1))
  }

  /** Adds routers for some requests of `lower`, which Traefik tries directly before that one. */
  addAbove(lower: RankedRouter, routers: readonly (readonly [name: string, value: JsonObject])[]): void {
    for (const other of this.overlapping(lower.scope))
      if (other.priority === step(lower.priority, 1)) this.#makeRoomBelow(other)
    for (const [name, value] of routers) this.#add(name, value, lower.scope, step(lower.priority, 1))
  }

  /** Traefik chooses freely between equal priorities, so the routers that have the one below move down. */
  #makeRoomBelow({ scope, priority }: RankedRouter): void {
    for (const other of this.overlapping(scope)) {
      if (other.priority !== step(priority, -1)) continue
      this.#makeRoomBelow(other)
      other.priority = step(other.priority, -1)
      other.value = { ...other.value, priority: other.priority }
      this.#changed[other.name] = other.value
    }
  }

  #add(name: string, fields: JsonObject, scope: RuleScope, priority: number): void {
    const value = { ...fields, priority }
    this.#changed[name] = value
    this.#insert({ name, value, scope, priority })
  }

  #insert(router: RankedRouter): void {
    this.#byName.set(router.name, router)
    for (const host of router.scope.hosts ?? [null]) this.#byHost.getOrInsert(host, []).push(router)
  }
}

/** Traefik takes the priority 0 for the length of the rule. */
function step(priority: number, by: 1 | -1): number {
  return priority + by || by
}
