import { bindingsOf, isOpen, publisherOf } from '../../../../providers/projects/domains/publishing.ts'
import { isPublished } from '../../../../providers/projects/model/guards.ts'
import { TLS_PORTS } from '../../../../providers/projects/model/ports/well-known.ts'
import {
  type DomainRoute,
  middlewaresOf,
  portText,
  type Routing,
  unpublishedOf,
} from '../../../../providers/projects/model/routing.ts'
import type { ProjectShape } from '../../../../providers/projects/model/version.ts'
import type { LoadedService } from '../../../../providers/projects/spec/load.ts'
import type { Remarks } from '../../../../providers/projects/spec/remark.ts'
import { advice, setTo } from '../../../../providers/projects/spec/remedy.ts'
import { isHidden, routesHost } from '../../../../providers/projects/spec/routes/own-labels.ts'
import { isFixed } from '../../../../providers/projects/spec/shape.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import type { DeployPlan, Refusal } from '../contract/deploy/plan.ts'
import type { DomainSurvey } from '../contract/surveys.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'
import { START_TRAEFIK, servesItself } from '../serving/domains.ts'
import { checkOwnProxies } from './own-proxy.ts'

/* What the plan of a deploy says about its domains. */

const TUNNELS_ON = '`sudo constellation settings set providers.reach.tunnels true`'

interface RoutedServices {
  /** The services as the Compose files define them. */
  readonly written: readonly LoadedService[]
  /** The Compose services with the Traefik labels for their domains added, and the unpublished ports removed. */
  readonly routed: readonly LoadedService[]
  readonly hasTunnels: boolean
}

/** Refuses ports that Traefik needs itself or could not reach, and notes those that are no longer published. */
export function checkRoutedPorts(
  routing: Routing,
  { written, routed, hasTunnels }: RoutedServices,
  remarks: Remarks,
): void {
  for (const { service, port, published, where } of written.flatMap(bindingsOf)) {
    const why = routing.unpublish
      ? advice`${setTo('unpublish', false)} takes that back`
      : 'Traefik needs ports 80 and 443'
    if (unpublishedOf(routing, service).includes(port))
      remarks.note(where, `"${service}" does not publish port ${published ?? port}`, why, {
        kind: 'unpublished-port',
        subject: `port ${published ?? port} of "${service}"`,
      })
  }
  checkOwnProxies(routing, { written, routed }, remarks)
  for (const route of routing.domains) {
    const { where, labels, ports, networkMode } = routed.find(
      ({ name }) => name === route.service,
    ) as LoadedService
    const target = `"${portText(route)}"`
    const tunnel = labels.get('constellation.tunnel')?.value.toLowerCase() ?? String(hasTunnels)
    const hasAddress = labels.has('constellation.address') || labels.has('constellation.network')
    // A service without published ports or a `service:` network mode is skipped: another check already refuses it if Traefik cannot reach it.
    const isJudged = ports.length === 0 && !networkMode.startsWith('service:')
    if (tunnel === 'false' && !hasAddress && !isJudged && !isOpen(route, routed))
      remarks.refuse(
        where,
        `no Traefik could reach ${target}: it is not published to other hosts and gets no tunnel`,
        `publish it, or turn tunnels on: ${TUNNELS_ON}`,
      )
    if (route.passesTls && middlewaresOf(routing, route.name).length > 0)
      remarks.refuse(
        where,
        `Traefik passes the TLS of ${route.name} through, so no middleware can protect it`,
        'lead the domain to a port with plain HTTP',
      )
    if (route.passesTls)
      remarks.note(
        where,
        `Traefik passes the TLS of ${route.name} through to ${target}`,
        `the service needs its own certificate, does not see the addresses of visitors, and gets nothing from port 80, not even an HTTP challenge`,
        { kind: 'passed-tls', subject: route.name },
      )
    else if (TLS_PORTS.has(route.port) && route.balancer === undefined)
      remarks.note(
        where,
        `Traefik sends plain HTTP to ${target}`,
        'if that port expects HTTPS, name another',
        { kind: 'plain-http', subject: target },
      )
    if (publisherOf(route, routed).networkMode !== 'host') continue
    if ([80, 443].includes(route.port) && routing.unpublish !== false)
      remarks.refuse(
        where,
        `${target} is a port of the host that Traefik needs`,
        advice`remove network_mode, or let the program listen on another port. If its hosts have no Traefik, add ${setTo('unpublish', false)}`,
      )
    else
      remarks.note(
        where,
        `${target} is in the network of its host, so it stays open there`,
        'a firewall must let the other hosts reach it',
        { kind: 'host-network', subject: target },
      )
  }
}

/** Notes, for each domain that a deploy removes, whether the user's own Traefik labels still route its name. */
export function noteEnded(
  domains: readonly DomainRoute[],
  services: readonly LoadedService[],
  remarks: Remarks,
): void {
  for (const { name } of domains) {
    const isLabelled = services.some((each) => routesHost(each, name) && !isHidden(each))
    const fate = isLabelled ? 'a domain, but your labels still route it' : 'routed'
    remarks.note('', `"${name}" is no longer ${fate}`, '', { kind: 'domain-ends' })
  }
}

/** Warns of container ports that a deploy publishes on the host again, as when their domain is removed. */
export function noteRepublished(
  before: Routing | undefined,
  { routing, services }: ProjectShape,
  remarks: Remarks,
): void {
  for (const each of before?.unpublished ?? []) {
    if (isPublished(services, each) && !(routing && unpublishedOf(routing, each.service).includes(each.port)))
      remarks.note('', `"${portText(each)}" is published again as the files say`, '', {
        kind: 'republished-port',
        subject: `"${portText(each)}"`,
      })
  }
}

/**
 * Notes in the deploy plan what `--unpublish` would improve. Returns the published ports that are the only obstacle to an update without downtime.
 * @param closed the project's summary as it would be with `--unpublish`
 */
export function offerUnpublishing(
  closed: ProjectShape,
  services: readonly LoadedService[],
  hasTunnels: boolean,
  remarks: Remarks,
): number[] {
  const ports = new Set<number>()
  for (const { service, port, published, where } of services.flatMap(bindingsOf).filter(isFixed)) {
    if (!closed.routing || published === null || !unpublishedOf(closed.routing, service).includes(port))
      continue
    const obstacle = closed.services.find(({ name }) => name === service)?.stopsFirst
    const gain = obstacle
      ? `though an update still stops it first, since ${obstacle}`
      : 'so that updates run side by side'
    const message = `"${service}" still publishes port ${published}`
    remarks.note(
      where,
      message,
      advice`${setTo('unpublish', true)} closes it, ${gain}${hasTunnels ? '' : `. That needs tunnels: ${TUNNELS_ON}`}`,
      {
        kind: 'published-port',
        subject: `port ${published} of "${service}"`,
        ...(obstacle && hasTunnels && { brief: advice`${message}; ${setTo('unpublish', true)} closes it` }),
      },
    )
    if (!obstacle && hasTunnels) ports.add(published)
  }
  return [...ports]
}

/** Notes in the deploy plan that no Traefik is there to serve the project's domains, unless the project serves them itself. */
export function noteUnserved(
  { routing, services }: ProjectShape,
  { hasTraefik, isUnpolled }: DomainSurvey,
  remarks: Remarks,
): void {
  if (routing === undefined || servesItself(routing, services)) return
  if (!hasTraefik)
    remarks.note('', 'no Traefik polls this cluster, so nothing serves the domains yet', START_TRAEFIK, {
      kind: 'no-traefik',
    })
  else if (isUnpolled)
    remarks.note(
      '',
      'no Traefik polls this cluster now, so the domains may not be served',
      '`constellation traefik config` prints the settings for a Traefik of your own',
      { kind: 'unpolled' },
    )
}

/** Returns a project's domains with their URLs for the deploy plan, and reports those that are routed elsewhere already or get no HTTPS. */
export function plannedDomains(
  domains: readonly DomainRoute[],
  before: Routing | undefined,
  { names }: DomainSurvey,
  remarks: Remarks,
): NonNullable<DeployPlan['domains']> {
  return domains.map(({ name, service, port, passesTls }) => {
    const { routedBy = null, whyNoHttps = null } = names.get(name) ?? {}
    // A competing route for a domain that the project already has is only noted, so that it cannot block the project's updates.
    const isKept = before?.domains.some((each) => each.name === name)
    if (routedBy !== null) {
      const message = `${routedBy} routes "${name}" already`
      const remedy = 'remove that route, or choose another name'
      if (isKept) remarks.note('', message, remedy, { kind: 'domain-taken' })
      else remarks.refuse('', message, remedy)
    }
    if (passesTls) return { name, service, port, url: `https://${name}/` }
    if (whyNoHttps !== null) remarks.note('', whyNoHttps, '', { kind: 'no-https' })
    return { name, service, port, url: `${whyNoHttps === null ? 'https' : 'http'}://${name}/` }
  })
}

/** Refuses each routed service that no Traefik on another host could connect to. */
export function* unreachable(
  context: ProjectsContext,
  { analysis, outlines }: DeployInquiry,
): Iterable<Refusal> {
  for (const { name, isRouted } of analysis.shape.services) {
    const { where = null, reach = 'own' } = outlines.get(name) ?? {}
    if (!isRouted || reach === 'own' || (reach === 'setting' && context.reachesUnpublished())) continue
    const tunnels = ', or turn tunnels on: `sudo constellation settings set providers.reach.tunnels true`'
    yield {
      where,
      message: `no Traefik could reach ${JSON.stringify(name)}: this deploy publishes none of its ports, and it gets no tunnel`,
      remedy: `publish the port of its container, as in ports: ["80"]${reach === 'setting' ? tunnels : ''}`,
    }
  }
}
