import { isBehindTraefik } from '../../docker/labels/labels.ts'
import { readLabels } from '../../traefik/instance/mistakes.ts'
import { type JsonObject, objectAt, textsOf } from '../../traefik/syntax/json.ts'
import { ownName, referencesOf } from '../../traefik/syntax/references.ts'
import { NEWEST_RELEASE } from '../../traefik/syntax/schema.ts'

/** What decides about the routes of a Compose service or a container. */
export interface RoutedService {
  readonly labels: Readonly<Record<string, string>>
  /** Compose's `network_mode`. */
  readonly networkMode?: string | null
  /** The TCP ports that it publishes, by their numbers in the container and on the host. */
  readonly publishedPorts?: readonly number[]
}

/** Why the answers of a route are not held. `text` is a clause for people. */
export interface CoverageGap {
  readonly code: 'tcp' | 'udp' | 'scheme' | 'url' | 'elsewhere'
  readonly text: string
}

/** What the gate does for one router of Traefik. */
export interface RouteCoverage {
  readonly protocol: 'http' | 'tcp' | 'udp'
  /** Null for the router that a service has by default. */
  readonly router: string | null
  /** Null for the default rule, and for UDP. */
  readonly rule: string | null
  /** Null if the route is covered. */
  readonly gap: CoverageGap | null
  /** Of a covered route: a clause on how its port can be reached without the gate; else null. */
  readonly bypass: string | null
}

/** The servers that a router leads to, and the names of services that other labels must define. */
type Target = JsonObject | string

/** Tells for each route of a service whether it leads through the gate once the service has `GATE_LABEL`, and if not, why. */
export function routeCoverage(service: RoutedService): readonly RouteCoverage[] {
  const labels = new Map(Object.entries(service.labels))
  if (!isBehindTraefik(service.labels)) return []
  const { config } = readLabels(labels, NEWEST_RELEASE)
  const hasHttp = config.http !== undefined || (config.tcp === undefined && config.udp === undefined)
  return (['http', 'tcp', 'udp'] as const).flatMap((protocol) => {
    const routers = objectAt(config, protocol, 'routers')
    const parents = Object.values(routers).flatMap((each) => textsOf(objectAt(each).parentRefs).map(ownName))
    const names = Object.keys(routers).filter((name) => !parents.includes(name))
    return (names.length === 0 && protocol === 'http' && hasHttp ? [null] : names).map(
      (name): RouteCoverage => {
        const router = objectAt(routers, name ?? '')
        const route = { protocol, router: name, rule: textsOf(router.rule)[0] || null }
        if (protocol !== 'http')
          return {
            ...route,
            gap: { code: protocol, text: `it is a ${protocol.toUpperCase()} route` },
            bypass: null,
          }
        const targets = targetsOf(router, objectAt(config, 'http', 'services'))
        const gap = targets.map(gapOf).find((each) => each !== null) ?? null
        return { ...route, gap, bypass: gap === null ? bypassOf(targets, service) : null }
      },
    )
  })
}

function targetsOf(router: JsonObject, services: JsonObject): readonly Target[] {
  const names = new Set(router.service ? textsOf(router.service).map(ownName) : Object.keys(services))
  const targets: Target[] = names.size === 0 ? [{}] : []
  for (const name of names) {
    const service = objectAt(services, name)
    const { servers } = objectAt(service, 'loadBalancer')
    if (services[name] === undefined) targets.push(name)
    else if (Array.isArray(servers)) targets.push(...servers.map((server) => objectAt(server)))
    else if (service.loadBalancer !== undefined) targets.push({})
    for (const below of referencesOf('services', service).names)
      if (below.kind === 'services') names.add(ownName(below.name))
  }
  return targets
}

function gapOf(target: Target): CoverageGap | null {
  if (typeof target === 'string')
    return {
      code: 'elsewhere',
      text: `it leads to the Traefik service "${target}", which these labels do not define`,
    }
  if (target.url !== undefined)
    return { code: 'url', text: 'Traefik connects directly to its server.url; use server.port instead' }
  if ((target.scheme || 'http') === 'http') return null
  return { code: 'scheme', text: `its server.scheme is "${target.scheme}", and only plain HTTP is covered` }
}

function bypassOf(
  targets: readonly Target[],
  { networkMode, publishedPorts = [] }: RoutedService,
): string | null {
  const who =
    'clients that connect there are not covered, nor is a Traefik that still has the routes from before'
  if (networkMode === 'host') return `its port is open on the host: ${who}`
  if (/^(service|container):/.test(networkMode ?? ''))
    return `the container whose network it shares may publish its port: ${who}`
  const ports = targets.map((target) => objectAt(target).port)
  const open = publishedPorts.find((port) => ports.includes(String(port)))
  if (open !== undefined) return `its port ${open} is also published: ${who}`
  // Without a label, the image decides which port is routed.
  return ports.includes(undefined) && publishedPorts.length > 0
    ? `its port may also be published: ${who}`
    : null
}
