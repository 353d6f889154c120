/* Which routers of the answer to a poll decide who gets in, and which of their references the agent can see to be broken. */

import { faultsOf } from '../instance/faults.ts'
import type { Objects } from '../parts/objects.ts'
import { isGuardOrChain } from '../syntax/guards.ts'
import { type JsonObject, objectAt, textsOf } from '../syntax/json.ts'
import { referencesOf } from '../syntax/references.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import type { RankedRouter } from './ranking.ts'
import type { DocumentRouter } from './routers.ts'

const NOUNS: Readonly<Record<string, string>> = {
  services: 'service',
  middlewares: 'middleware',
  serversTransports: 'transport',
}

/** The objects of one section, as the answer to a poll has them. */
export class SectionObjects {
  readonly #section: DocumentRouter['section']
  readonly #served: Objects
  readonly #added: Readonly<Record<string, JsonObject>>
  readonly #children = new Map<string, RankedRouter[]>()

  /** @param added as `Protection.objects` */
  constructor(
    section: DocumentRouter['section'],
    served: Objects,
    added: Readonly<Record<string, JsonObject>>,
    routers: readonly RankedRouter[],
  ) {
    this.#section = section
    this.#served = served
    this.#added = added
    for (const router of routers)
      for (const parent of textsOf(router.value.parentRefs))
        this.#children.getOrInsert(parent, []).push(router)
  }

  /** Returns the middlewares of a router and its service that may decide who gets in. One that is not defined here may. */
  guardsOf(router: JsonObject): readonly string[] {
    const service = this.#get('services', String(router.service))
    return [...textsOf(router.middlewares), ...textsOf(service?.middlewares)].filter((name) => {
      const value = this.#get('middlewares', name)
      return value === undefined || isGuardOrChain(value)
    })
  }

  /** Tells whether a router or one below it has a guard, or TLS options, which may ask for a client's certificate. */
  isGuarded({ name, value }: RankedRouter, seen = new Set<string>()): boolean {
    if (this.guardsOf(value).length > 0 || hasTlsOptions(value)) return true
    seen.add(name)
    return (this.#children.get(name) ?? []).some(
      (child) => !seen.has(child.name) && this.isGuarded(child, seen),
    )
  }

  /** Tells whether a router answers every request with a redirect. One that has come over HTTPS passes a `redirectScheme`. */
  isRedirect(router: JsonObject): boolean {
    const entryPoints = textsOf(router.entryPoints)
    return (
      textsOf(router.middlewares).some((name) => this.#get('middlewares', name)?.redirectScheme) &&
      router.tls === undefined &&
      entryPoints.length > 0 &&
      entryPoints.every((each) => /^(web|http)$/i.test(each))
    )
  }

  /** Tells whether a router has parents, of which none leads to an entry point. */
  isOrphan(router: JsonObject, seen = new Set<string>()): boolean {
    const parents = textsOf(router.parentRefs)
    const isLost = (name: string): boolean => {
      const parent = this.#get('routers', name)
      if (parent === undefined) return !name.includes('@')
      return seen.has(name) || this.isOrphan(parent, new Set(seen).add(name))
    }
    return parents.length > 0 && parents.every(isLost)
  }

  /** Says which object makes Traefik disable a router, as the rest of a sentence about it. `middlewares.ts` judges those of HTTP. */
  faultOf(value: JsonObject, kind = 'routers', seen = new Set<string>()): string | null {
    for (const { kind: target, name } of referencesOf(kind, value).names) {
      const isJudged = target === 'routers' || (target === 'middlewares' && this.#section === 'http')
      if (isJudged || name.includes('@') || seen.has(`${target} ${name}`)) continue
      const needed = this.#get(target, name)
      const needs = `needs the ${NOUNS[target]} "${name}", which`
      if (needed === undefined) return `${needs} is not defined`
      const object = { key: '', section: this.#section, kind: target, name, value: needed }
      if (referencesOf(target, needed).isNoService || faultsOf(object, NEWEST_RELEASE).length > 0)
        return `${needs} has a mistake`
      const inner = this.faultOf(needed, target, seen.add(`${target} ${name}`))
      if (inner !== null) return inner
    }
    return null
  }

  #get(kind: string, name: string): JsonObject | undefined {
    const own = name.replace(/@http$/, '')
    const added = this.#added[this.#section === 'http' ? kind : `tcp.${kind}`]?.[own]
    return added ? objectAt(added) : this.#served.get(`${this.#section}.${kind}`)?.get(own)?.value
  }
}

/** Tells whether a router names TLS options. Labels cannot define any, so only Traefik knows whether they exist. */
export function hasTlsOptions(router: JsonObject): boolean {
  return (objectAt(router, 'tls').options ?? 'default') !== 'default'
}
