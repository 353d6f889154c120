import { domainToASCII } from 'node:url'
import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { LabelError } from '../errors.ts'
import { problem, type TraefikProblem } from '../problem.ts'
import { childObject, isObject, type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import type { Labels } from '../syntax/labels.ts'
import { ownName } from '../syntax/references.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import { isOlder } from '../syntax/schema-node.ts'
import type { TargetRules, TunnelEntrances } from '../targets/allowed.ts'
import { DOMAIN_MIDDLEWARES, DOMAIN_ROUTERS } from '../targets/own-objects.ts'
import type { CertificateOptions } from './domain-routers.ts'
import type { Mistake } from './mistakes.ts'
import { placementOf } from './placement.ts'
import { fillServers, hasPort, type Protocol, programPort } from './servers.ts'

const domainRouters = onFirstUse<typeof import('./domain-routers.ts')>(import.meta, './domain-routers.ts')

/** Settings that shape the contribution of an instance. */
export interface InstanceOptions extends CertificateOptions {
  /** Entry points of HTTP routers that name none; empty = Traefik's default. */
  readonly entryPoints: readonly string[]
  /** The Traefik that reads the document, such as "3.4"; default the newest known. */
  readonly release?: string
  /**
   * Domain of the host `service.domain`, for services whose labels give no rule; null or absent = the host is the name
   * alone.
   */
  readonly domain?: string | null
  /** Certificate resolver of routers with TLS that name none; null or absent = Traefik's default. */
  readonly certResolver?: string | null
  /** Whether Traefik tries another server if it cannot connect, where labels say nothing else. Default false. */
  readonly retries?: boolean
  /** Where labels may send Traefik. Without it, as for a check of files on their own, only loopback is reported. */
  readonly targets?: TargetRules
  /** The host name of the web UI, which no label may route. */
  readonly uiHost?: string
  /** If set, Traefik may send clear text only to these addresses and to loopback. */
  readonly tunnelsOnly?: TunnelEntrances
}

/** A router that the labels declare and the document lacks. `logins/fallbacks.ts` closes its requests if it has a guard. */
export interface LeftOutRouter {
  readonly section: string
  readonly name: string
  readonly value: JsonObject
  /** For people. */
  readonly why: string
  /** It may protect something, and the routers of its instance that would bypass it are left out too. */
  readonly isSettled?: true
}

/** A contribution while it is being made. `Contribution` explains the fields. */
export interface InstanceContext {
  readonly instance: CatalogInstance
  readonly labels: Labels
  readonly options: InstanceOptions
  readonly isGone: boolean
  readonly servers: Map<string, readonly JsonObject[]>
  readonly ports: Map<string, string>
  readonly implied: Set<string>
  readonly mistakes: Mistake[]
  readonly leftOut: LeftOutRouter[]
  readonly problems: TraefikProblem[]
}

/** Adds the defaults to `config`, and moves the servers out of it. @throws LabelError if the service has no usable name */
export function complete(config: JsonObject, work: InstanceContext): void {
  const name = normalize(work.instance.service.name)
  if (name === '')
    throw new LabelError('traefik.enable', 'needs a service name with a letter or a digit in it')
  const onlyOther = config.http === undefined && (config.tcp !== undefined || config.udp !== undefined)
  const protocols: readonly Protocol[] = ['tcp', 'udp', ...(onlyOther ? [] : (['http'] as const))]
  for (const protocol of protocols) {
    if (protocol !== 'http' && config[protocol] === undefined) continue
    const section = childObject(config, protocol)
    completeServices(protocol, section, name, work)
    completeRouters(protocol, section, name, work)
    const ofDomains = protocol === 'http' && work.labels.get(DOMAIN_ROUTERS)
    if (!ofDomains) continue
    const sound = ofDomains.split(',').filter((router) => !isSpoilt(`http.routers.${router}`, work))
    domainRouters().addHttps(section, sound, work.options)
  }
}

function completeServices(
  protocol: Protocol,
  section: JsonObject,
  name: string,
  work: InstanceContext,
): void {
  if (protocol !== 'http' && section.routers === undefined && section.services === undefined) return
  const { instance } = work
  if (section.services === undefined) {
    // An instance needs no port if all its routers lead elsewhere.
    const routers = Object.entries(objectAt(section, 'routers'))
    const parents = parentsIn(section)
    const elsewhere = routers.every(([key, router]) => parents.has(key) || objectAt(router).service)
    if (routers.length > 0 && elsewhere && !hasPort(instance)) return
    childObject(childObject(childObject(section, 'services'), name), 'loadBalancer')
    work.implied.add(`${protocol}.services.${name}`)
  }
  for (const [each, service] of Object.entries(childObject(section, 'services'))) {
    const key = `${protocol}.services.${each}`
    if (!isObject(service) || !isObject(service.loadBalancer) || isSpoilt(key, work)) continue
    try {
      service.loadBalancer = takeServers(protocol, key, service.loadBalancer, work)
    } catch (error) {
      if (!(error instanceof LabelError)) throw error
      work.mistakes.push({ label: error.label, message: error.message, hints: error.hints, spoils: key })
    }
  }
}

/** Notes the servers of a load balancer, and returns it without them. @throws LabelError */
function takeServers(
  protocol: Protocol,
  key: string,
  { servers: written, ...rest }: JsonObject,
  work: InstanceContext,
): JsonObject {
  const label = `traefik.${key}.loadbalancer`
  const balancer = Object.assign(newObject(), rest)
  // A health check of Traefik must see the copy itself.
  const retries =
    work.options.retries &&
    balancer.healthCheck === undefined &&
    placementOf(work.labels).placement.retries !== false
  const { servers, unreachable } = fillServers(protocol, written, work.instance, label, retries)
  checkStrategy(balancer, label, work)
  work.servers.set(key, servers)
  const port = programPort(protocol, written, work.instance)
  if (port !== undefined) work.ports.set(key, String(port))
  if (unreachable !== undefined) {
    work.problems.push(problem('unreachable', work.instance, label, `has no server here: ${unreachable}`))
  }
  return balancer
}

function isSpoilt(key: string, { mistakes }: InstanceContext): boolean {
  return mistakes.some(({ spoils }) => spoils === key)
}

/** The names of the routers that other routers of the instance have as their parents. */
function parentsIn(section: JsonObject): ReadonlySet<string> {
  const routers = Object.values(objectAt(section, 'routers'))
  return new Set(routers.flatMap((router) => textsOf(objectAt(router).parentRefs).map(ownName)))
}

/**
 * Values of `strategy`, each with the first release that knows it. The decoder accepts any text, but Traefik disables a
 * service with a value it does not know.
 */
const STRATEGIES: Readonly<Record<string, string>> = { wrr: '3.4', p2c: '3.4', hrw: '3.6', leasttime: '3.6' }

function checkStrategy(balancer: JsonObject, label: string, work: InstanceContext): void {
  const { strategy } = balancer
  if (strategy === undefined) return
  const known = Object.hasOwn(STRATEGIES, String(strategy)) ? STRATEGIES[String(strategy)] : undefined
  if (known === undefined) {
    delete balancer.strategy
    const message = `must be one of ${Object.keys(STRATEGIES).join(', ')}`
    work.mistakes.push({ label: `${label}.strategy`, message, spoils: null })
    return
  }
  const release = work.options.release ?? NEWEST_RELEASE
  if (!isOlder(release, known)) return
  delete balancer.strategy
  const what = `${strategy} needs Traefik ${known}, configured is ${release}. It is left out.`
  work.problems.push(problem('version', work.instance, `${label}.strategy`, what))
}

function completeRouters(protocol: Protocol, section: JsonObject, name: string, work: InstanceContext): void {
  const { instance, problems } = work
  const services = Object.keys(isObject(section.services) ? section.services : {})
  const label = `traefik.${protocol}.routers`
  if (section.routers === undefined) {
    if (protocol !== 'http') return
    if (services.length > 1) {
      problems.push(
        problem('link', instance, label, `is missing: which of ${services.join(', ')} to use is not clear`),
      )
      return
    }
    childObject(childObject(section, 'routers'), name)
    work.implied.add(`${protocol}.routers`)
  }
  const parents = parentsIn(section)
  const routers = childObject(section, 'routers')
  for (const [key, router] of Object.entries(routers)) {
    if (!isObject(router)) continue
    const drop = (what: string) => {
      // A spoilt router goes later, together with those that would get its requests.
      if (isSpoilt(`${protocol}.routers.${key}`, work)) return
      if (work.mistakes.length > 0) {
        // A mistaken label may have added the service that makes the choice unclear.
        const field = router.rule || protocol === 'udp' ? 'service' : 'rule'
        const message = `is missing: the router ${what}`
        work.mistakes.push({
          label: `${label}.${key}.${field}`,
          message,
          spoils: `${protocol}.routers.${key}`,
        })
        return
      }
      problems.push(problem('link', instance, `${label}.${key}`, `${what}. The router is left out.`))
      work.leftOut.push({ section: protocol, name: key, value: router, why: `it ${what}` })
      delete routers[key]
    }
    if (protocol === 'http') completeHttpRouter(router, key, name, work)
    else if (protocol === 'tcp' && (router.rule ?? '') === '') {
      drop('needs a rule, such as HostSNI(`*`)')
      continue
    }
    // A domain whose TLS is passed through is served on the same entry points as the other domains.
    const { entryPoints } = work.options
    if (
      protocol === 'tcp' &&
      entryPoints.length > 0 &&
      work.labels.get(DOMAIN_ROUTERS)?.split(',').includes(key)
    )
      router.entryPoints ??= [...entryPoints]
    if ((router.service ?? '') !== '' || parents.has(key)) continue
    work.implied.add(`${protocol}.routers.${key}`)
    const [only, ...others] = services
    if (only === undefined || others.length > 0) drop(`needs .service to name one of ${services.join(', ')}`)
    else router.service = only
  }
}

/** Takes entry points and TLS from the settings if labels give neither, because the two belong together. */
function completeHttpRouter(router: JsonObject, key: string, name: string, work: InstanceContext): void {
  const { domain, entryPoints, certResolver } = work.options
  if ((router.rule ?? '') === '') {
    const host = domain === undefined || domain === null ? name : `${name.toLowerCase()}.${domain}`
    // Traefik refuses a rule with other letters. Browsers ask for the name in this form (RFC 5891).
    router.rule = `Host(\`${/^\p{ASCII}*$/u.test(host) ? host : domainToASCII(host)}\`)`
  }
  const ofDomains = work.labels.get(DOMAIN_MIDDLEWARES)
  if (ofDomains && !work.labels.get(DOMAIN_ROUTERS)?.split(',').includes(key))
    router.middlewares = [...new Set([...textsOf(router.middlewares), ...ofDomains.split(',')])]
  // A child gets its requests from its parent, and Traefik refuses one with entry points or TLS.
  if (router.parentRefs !== undefined) return
  const leftOut = router.entryPoints === undefined
  if (leftOut && entryPoints.length > 0) router.entryPoints = [...entryPoints]
  if (certResolver === undefined || certResolver === null) return
  if (router.tls === undefined && leftOut && !saysTls(work.labels, key)) router.tls = newObject()
  if (isObject(router.tls) && router.tls.certResolver === undefined) router.tls.certResolver = certResolver
}

/** True if there is a label such as `traefik.http.routers.web.tls=false`, which leaves no trace in the configuration. */
function saysTls(labels: Labels, router: string): boolean {
  const wanted = `traefik.http.routers.${router}.tls`.toLowerCase()
  return [...labels.keys()].some((label) => label.toLowerCase() === wanted)
}

/** Replaces each run of characters other than letters and digits by one "-", like Traefik's `normalize`. */
function normalize(name: string): string {
  return name
    .split(/[^\p{L}\p{N}]+/u)
    .filter((part) => part !== '')
    .join('-')
}
