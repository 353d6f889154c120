/*
 * Closes the wider routers for the requests of a guarded router that may be missing where they listen.
 *
 * Let `admin` have `Host(a) && PathPrefix(/admin)`, a password and the entry point `websecur`, and let `web` have `Host(a)`. A closed copy
 * of `admin` would be on no entry point either. So the closed router is a copy of `web`, narrowed to /admin and placed directly above
 * `web`. It takes no request that another router would have served, and wherever `admin` works, it gets none.
 */

import { listed } from '../../../runtime/words.ts'
import { RETRIES } from '../document/retries.ts'
import type { Contribution } from '../instance/contribution.ts'
import { alternativesOf } from '../rules/alternatives.ts'
import { type MeantRule, meantBy } from '../rules/meant.ts'
import { type JsonObject, sameJson, textsOf } from '../syntax/json.ts'
import { hasTlsOptions, type SectionObjects } from './guarded-routers.ts'
import type { RankedRouter, Ranking } from './ranking.ts'
import { originName, ownerOf } from './routers.ts'

/** A guarded router, which need not be in the document. */
export interface Guard {
  readonly router: RankedRouter
  readonly from: Contribution
  /** Why no Traefik has it on any entry point, as the rest of a sentence about it. */
  readonly absence?: string | undefined
  /** The routers of its container that would reach its program are left out already. */
  readonly isSettledInContainer?: boolean | undefined
}

/** Why a wider router is closed for the requests of a guarded one. */
export interface Bypass {
  /** As the rest of a sentence about the guarded router; null if the closed router is only a precaution. */
  readonly fault: string | null
  /** `missing`: the poller lacks an entry point of the guarded router. `unknown`: it may. */
  readonly entryPoint?: 'missing' | 'unknown' | undefined
}

/** What the search for bypasses knows about one section. */
export interface BypassFacts {
  readonly ranking: Ranking
  readonly objects: SectionObjects
  readonly originOf: (router: string) => Contribution | undefined
  /** Those of the poller; undefined if it does not tell them. */
  readonly entryPoints: readonly string[] | undefined
}

/** Collects the requests that wider routers must not serve, and then adds the closed routers for them. */
export class Bypasses {
  readonly #facts: BypassFacts
  /** For each wider router, the rules of those requests by the JSON of the entry points. A null stands for all its requests. */
  readonly #closed = new Map<RankedRouter, Map<string, Set<string | null>>>()

  constructor(facts: BypassFacts) {
    this.#facts = facts
  }

  /** Notes the routers that could serve the requests of a guard in its place. Returns the first reason that is worth a finding. */
  find(guard: Guard, wider: readonly RankedRouter[]): Bypass | undefined {
    // A name that a wider router has too cannot be wrong without breaking that router, which its users would notice.
    const believed =
      this.#facts.entryPoints ??
      wider.flatMap((each) => (this.#isNear(each, guard) ? textsOf(each.value.entryPoints) : []))
    const wrong = textsOf(guard.router.value.entryPoints).filter((name) => !believed.includes(name))
    const found = wider.flatMap((other) => {
      const bypass = this.#bypassBy(other, guard, wrong)
      if (bypass === null) return []
      const meant = this.#meantFor(other, guard)
      const isTold = meant !== null && (meant.hasHost || !meant.isWider)
      if (!isTold && !this.#sharesMuch(other, guard)) return []
      const closed = this.#closed.getOrInsert(other, new Map())
      closed.getOrInsert(JSON.stringify(bypass.at), new Set()).add(meant?.rule ?? null)
      return bypass
    })
    return found.find(({ fault }) => fault !== null)
  }

  /** Adds the closed routers to the ranking. @param closing makes a router with these fields refuse all requests */
  close(closing: (router: JsonObject, kept: readonly string[]) => JsonObject): void {
    const { ranking, objects } = this.#facts
    for (const [wider, places] of [...this.#closed].sort(([a], [b]) => b.priority - a.priority)) {
      const { value } = wider
      const guards = objects.guardsOf(value)
      // A redirect to HTTPS must still answer, and a middleware of another provider may be one.
      const kept = textsOf(value.middlewares).filter(
        (name) => name !== RETRIES && (name.includes('@') || !guards.includes(name)),
      )
      const routers = [...places].map(([at, rules], index) => {
        const entryPoints: readonly string[] = JSON.parse(at)
        const narrowed = { ...value, ...this.#narrowed(value, rules), ...(entryPoints[0] && { entryPoints }) }
        return [`${wider.name}.closed.${index + 1}`, closing(narrowed, kept)] as const
      })
      ranking.addAbove(wider, routers)
    }
  }

  /**
   * Tells whether `other` must be closed for a guard. `at` has the entry points for that, or none for its default ones.
   * @param wrong the entry points of the guard that the poller lacks, or may lack
   */
  #bypassBy(
    other: RankedRouter,
    guard: Guard,
    wrong: readonly string[],
  ): (Bypass & { readonly at: readonly string[] }) | null {
    const { ranking, objects, entryPoints: known, originOf } = this.#facts
    const { router, absence, from } = guard
    const [own, theirs] = [textsOf(router.value.entryPoints), textsOf(other.value.entryPoints)]
    const isOrphan = objects.isOrphan(router.value)
    if (!sameJson(other.value.parentRefs ?? [], isOrphan ? [] : (router.value.parentRefs ?? []))) return null
    if (objects.isRedirect(other.value) || !this.#isSameMode(other, guard)) return null
    if (
      guard.isSettledInContainer &&
      originOf(other.name)?.instance.service.name === from.instance.service.name
    )
      return null
    const isNear = this.#isNear(other, guard)
    if (isOrphan) return isNear ? { at: theirs, fault: 'has no parent that leads to an entry point' } : null
    // TLS options alone guard nothing on plain HTTP.
    const hasOnlyOptions = hasTlsOptions(router.value) && objects.guardsOf(router.value).length === 0
    if (hasOnlyOptions && other.value.tls === undefined && absence === undefined) return null
    const exposed = (theirs.length > 0 ? theirs : known)?.filter(
      (name) => !own.includes(name) && name !== 'traefik' && known?.includes(name) !== false,
    )
    if (wrong.length > 0 && exposed?.length !== 0 && (isNear || (known && router.scope.hosts !== null))) {
      const fault = `names the entry point${wrong.length > 1 ? 's' : ''} ${listed(wrong.map((each) => `"${each}"`))}`
      return { at: theirs, fault, entryPoint: known ? 'missing' : 'unknown' }
    }
    const at = own.length === 0 ? theirs : own.filter((name) => theirs.length === 0 || theirs.includes(name))
    if (own.length > 0 && at.length === 0) return null
    if (absence !== undefined) return isNear || ranking.section === 'tcp' ? { at, fault: absence } : null
    // Traefik itself closes a TCP router whose TLS options are missing.
    return ranking.section === 'http' && hasTlsOptions(router.value) ? { at, fault: null } : null
  }

  /** TCP routers with TLS and those without get different connections. The missing TLS of a router may be its very mistake. */
  #isSameMode(other: RankedRouter, { router, absence }: Guard): boolean {
    const [hasTls, theyHave] = [router.value.tls !== undefined, other.value.tls !== undefined]
    return this.#facts.ranking.section === 'http' || hasTls === theyHave || (!hasTls && absence !== undefined)
  }

  /** Tells whether a router belongs to the site of a guard, unlike one that takes what is left of all sites. */
  #isNear(other: RankedRouter, guard: Guard): boolean {
    const { ranking, originOf } = this.#facts
    if (guard.router.scope.hosts !== null && other.scope.hosts !== null) return true
    const origin = originOf(other.name)
    const isOfOwner = origin !== undefined && ownerOf(origin) === ownerOf(guard.from)
    return (ranking.section === 'http' && isOfOwner) || this.#isRelated(other, guard)
  }

  /** Tells whether a router leads to the program of a guard. */
  #isRelated(other: RankedRouter, { router, from }: Guard): boolean {
    const origin = this.#facts.originOf(other.name)
    const [own, theirs] = [router, other].map(({ value }) => originName(String(value.service ?? '')))
    if (own !== '' && own === theirs) return true
    if (origin?.instance.service.name !== from.instance.service.name) return false
    const [port, otherPort] = [own, theirs].map((name) =>
      origin.ports.get(`${this.#facts.ranking.section}.services.${name}`),
    )
    return port === undefined || otherPort === undefined || port === otherPort
  }

  /** Tells whether a router may be closed although the requests of a guard cannot be told. A mistake must not close the whole cluster. */
  #sharesMuch(other: RankedRouter, guard: Guard): boolean {
    const { ranking, originOf } = this.#facts
    if (this.#isRelated(other, guard)) return true
    const origin = originOf(other.name)
    if (origin === undefined || origin.instance.service.name === guard.from.instance.service.name)
      return false
    const own = textsOf(guard.router.value.entryPoints)
    const sharesPort =
      ranking.section === 'tcp' && textsOf(other.value.entryPoints).some((each) => own.includes(each))
    return sharesPort || ownerOf(origin) === ownerOf(guard.from)
  }

  #meantFor(other: RankedRouter, { router: { value } }: Guard): MeantRule | null {
    const protocol = this.#facts.ranking.section === 'http' ? 'http' : other.value.tls ? 'tls' : 'tcp'
    return meantBy(String(value.rule ?? ''), value.ruleSyntax === 'v2' ? 'v2' : 'v3', protocol)
  }

  /** The wider rule stays as it is written, so that Traefik derives the same TLS options and certificates from both routers. */
  #narrowed(wider: JsonObject, rules: ReadonlySet<string | null>): JsonObject {
    const written = String(wider.rule)
    const own =
      wider.ruleSyntax === 'v2'
        ? meantBy(written, 'v2', this.#facts.ranking.section === 'http' ? 'http' : 'tls')?.rule
        : alternativesOf(written).join(' || ')
    if (rules.has(null) || own === undefined) return {}
    return { rule: `(${own}) && (${[...rules].join(' || ')})`, ruleSyntax: 'v3' }
  }
}
