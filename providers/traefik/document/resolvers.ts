import { isIP } from 'node:net'
import { domainToASCII } from 'node:url'
import { HOST_NAME_CHARS_MAX, isHostLabel } from '../../../runtime/host-name.ts'
import { suggest } from '../../../runtime/suggest.ts'
import { RuleError } from '../errors.ts'
import type { Contribution } from '../instance/contribution.ts'
import { problem, type TraefikProblem } from '../problem.ts'
import { parseRule, type RouterRule } from '../rules/parse.ts'
import { type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import { OWN_RESOLVER } from '../targets/own-objects.ts'

/** A certificate that a router asks the cluster for. As in Traefik, each entry of `tls.domains` is one. */
export interface Ordered {
  readonly router: string
  /** Name of the service whose labels declare the router. */
  readonly service: string
  /** At least one. Lower case and ASCII, perhaps with `*.` in front. */
  readonly names: readonly string[]
  /** The router is one for `service.node.domain`. */
  readonly isNodeHost: boolean
}

/** A router on its way into the document. */
export interface Placed {
  readonly section: string
  readonly name: string
  readonly from: Contribution
  readonly isNodeHost: boolean
}

interface Taken {
  /** Without its resolver. */
  readonly router: JsonObject
  readonly certificates: readonly (readonly string[])[]
  /** What is wrong with its names; null if nothing is. */
  readonly fault: string | null
}

/**
 * Takes the cluster's resolvers out of routers, and finds the names that these ask for. Traefik would log an error for a resolver
 * that it lacks, and order by itself with one that it has. Remembers its results, so that an unchanged router stays the same object.
 */
export class CertificateResolvers {
  readonly #taken = new WeakMap<JsonObject, Taken>()
  /** Whether the resolver of a router looks like a misspelling of `OWN_RESOLVER`. */
  readonly #misspelt = new WeakMap<JsonObject, boolean>()

  /**
   * The router as it goes into the document. Adds to the lists of `found`.
   * @param own the names of the cluster's resolvers
   */
  take(
    router: JsonObject,
    { section, name, from, isNodeHost }: Placed,
    own: readonly string[],
    found: { readonly ordered: Ordered[]; readonly problems: TraefikProblem[] },
  ): JsonObject {
    if (own.length === 0) return router
    const { certResolver } = objectAt(router, 'tls')
    if (typeof certResolver !== 'string') return router
    const label = `traefik.${section}.routers.${name}.tls.certresolver`
    if (!own.includes(certResolver)) {
      const isMisspelt = () => suggest(certResolver, [OWN_RESOLVER]) !== null
      if (!isNodeHost && this.#misspelt.getOrInsertComputed(router, isMisspelt)) {
        const what = `names a resolver that the cluster does not order for; did you mean "${OWN_RESOLVER}"?`
        found.problems.push(problem('doubt', from.instance, label, what))
      }
      return router
    }
    const taken = this.#taken.getOrInsertComputed(router, () => takenFrom(router, isNodeHost))
    const service = from.instance.service.name
    for (const names of taken.certificates) found.ordered.push({ router: name, service, names, isNodeHost })
    if (taken.fault !== null && !isNodeHost)
      found.problems.push(problem('doubt', from.instance, label, taken.fault))
    return taken.router
  }
}

function takenFrom(original: JsonObject, isNodeHost: boolean): Taken {
  const { certResolver: _, ...tls } = objectAt(original, 'tls')
  const router = Object.assign(newObject(), original, { tls: Object.assign(newObject(), tls) })
  // The router of a single node inherits `tls.domains`, which were written for the hosts of the service.
  const domains = isNodeHost || !Array.isArray(tls.domains) ? [] : tls.domains
  const written = domains
    .map((domain) => [...textsOf(objectAt(domain).main), ...textsOf(objectAt(domain).sans)])
    .filter((names) => names.length > 0)
  if (written.length > 0) {
    const bad = written.flat().find((name) => usable(name) === null)
    const fault =
      bad === undefined
        ? null
        : `orders nothing for ${JSON.stringify(bad)} in tls.domains: write a name such as example.com or *.example.com`
    return { router, certificates: written.map(usableOf).filter((names) => names.length > 0), fault }
  }
  const rule = parseRule(String(original.rule ?? ''))
  // A rule that cannot be read is reported as such.
  if (rule instanceof RuleError) return { router, certificates: [], fault: null }
  const names = usableOf(hostsOf(rule, true))
  if (names.length > 0) return { router, certificates: [names], fault: null }
  const fault =
    'orders nothing: the rule names no host such as example.com. Give the names in tls.domains[0].main'
  return { router, certificates: [], fault }
}

/** @param isWanted false below an odd number of `!` */
function hostsOf(rule: RouterRule, isWanted: boolean): readonly string[] {
  if (rule.kind === 'matcher') return isWanted && /^host(sni|header)?$/i.test(rule.name) ? rule.values : []
  return rule.parts.flatMap((part) => hostsOf(part, rule.kind === '!' ? !isWanted : isWanted))
}

function usableOf(names: readonly string[]): readonly string[] {
  return [...new Set(names.flatMap((name) => usable(name) ?? []))]
}

/** The name as a CA takes it; null for an address, a name without a domain, and whatever is no host name. */
function usable(written: string): string | null {
  const bare = written.trim().replace(/\.$/, '')
  // `domainToASCII` reads a URL, so it would cut a name at a slash and decode a percent sign.
  if (/[^\P{ASCII}\w.*-]/u.test(bare)) return null
  const name = domainToASCII(bare)
  const labels = name.replace(/^\*\./, '').split('.')
  const isHostName = labels.length > 1 && labels.every(isHostLabel)
  return isHostName && name.length <= HOST_NAME_CHARS_MAX && isIP(name) === 0 ? name : null
}
