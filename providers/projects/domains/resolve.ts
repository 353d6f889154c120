/*
 * Decides what a deploy does with domains and their protection. Begin at `resolveDomain`, which finds the service and port of a domain.
 * `publishing.ts` says which ports then stay unpublished, `claims.ts` keeps two projects from sharing a domain, and `guard-changes.ts`
 * finds the logins and closed ports that a deploy would remove.
 */

import { abridged } from '../../../runtime/text.ts'
import type { Amendment } from '../model/amendment.ts'
import type { Wording } from '../model/errors.ts'
import { mayBeWeb } from '../model/ports/well-known.ts'
import { type DomainRoute, portText, type ServicePort } from '../model/routing.ts'
import type { LoadedService } from '../spec/load.ts'
import type { Remark } from '../spec/remark.ts'
import { advice, amending, either, longOptionOf, setTo, setting } from '../spec/remedy.ts'
import {
  balancersOf,
  containerPortOf,
  isHidden,
  mayBeProtected,
  reliesOnMainPort,
  routesHost,
} from '../spec/routes/own-labels.ts'
import { HTTPS_PORT, portlessFronts, webPorts } from '../spec/routes/web-ports.ts'
import type { DomainSpec } from '../spec/settings/domain.ts'
import { guessWebPort, mayStartTheSite } from './guessing.ts'
import { networkOwnerOf } from './publishing.ts'

type ImagePorts = ReadonlyMap<string, readonly number[]>

const LISTED_MAX = 12

/**
 * Decides to which service and port a domain leads, or returns an error for the user. A domain never moves to another port by itself, because that could
 * make an internal port public.
 * @param before the domain's route in the previously deployed version
 * @param services the services that keep running, as opposed to jobs
 * @param imagePorts the TCP ports that images declare with `EXPOSE`, by their names in the files, as far as a host has them
 */
export function resolveDomain(
  wish: DomainSpec,
  before: DomainRoute | undefined,
  services: readonly LoadedService[],
  imagePorts: ImagePorts = new Map(),
): DomainRoute | Remark {
  const route = targetOf(wish, before, services, imagePorts)
  const result = 'message' in route ? route : withOwnLabels(route, services)
  if (!('message' in result)) return withPassedTls(result, before)
  if (before === undefined) return result
  return {
    ...result,
    remedy: advice`${result.remedy}; ${either(`--remove-domain ${wish.name}`, 'deleting it from `domains:`')} drops the domain`,
  }
}

function targetOf(
  wish: DomainSpec,
  before: DomainRoute | undefined,
  services: readonly LoadedService[],
  imagePorts: ImagePorts,
): DomainRoute | Remark {
  const { name } = wish
  const kept =
    wish.port === undefined && (wish.service ?? before?.service) === before?.service ? before : undefined
  const service = wish.service ?? kept?.service
  const among = services.filter((each) => each.name === (service ?? each.name))
  const example = `${name}=${among.length === 1 ? among[0]?.name : 'SERVICE'}:PORT`
  const refusal = (message: string, amendment?: Amendment): Remark => ({
    ...(amendment && { amendment }),
    where: '',
    message,
    // A whole line `domains: [...]` would drop the project's other domains.
    remedy: advice`name a service and the port in its container: ${setting('domains', example)}`,
  })
  if (among.length === 0) {
    const names = abridged(
      services.map((each) => each.name),
      LISTED_MAX,
    )
    return refusal(
      `"${name}" leads to "${service}", which is not among the services that keep running: ${names}`,
    )
  }
  const named = wish.port ?? (kept?.isPortChosen ? undefined : kept?.port)
  const candidates =
    named === undefined
      ? webPorts(among)
      : among
          .filter((each) => among.length === 1 || mentions(each, named))
          .map((each) => ({
            service: each.name,
            port: containerPortOf(networkOwnerOf(each, services), named),
          }))
  // A domain keeps its port even if the user deletes that entry of `ports`, because the program still listens on the same port.
  const stays =
    kept?.isPortChosen && (candidates.length === 0 || among.some((each) => mentions(each, kept.port)))
  const listed = abridged(candidates.map(portText), LISTED_MAX)
  if (kept?.isPortChosen && !stays)
    return refusal(`"${name}" leads to ${portText(kept)}, but the files now have ${listed}`)
  const [first, ...others] = stays ? [kept] : candidates
  const proposing = (message: string, ports: readonly ServicePort[]): Remark => {
    const best = guessWebPort(ports, services)
    if (mayStartTheSite(best, ports, services))
      return refusal(
        `${message}. None is proposed: "${best.service}" controls Docker, so the site and its data may be in containers that it starts, which no standby or backup covers`,
      )
    const guess = portText(best)
    const rest = ports.map(portText).filter((each) => each !== guess)
    return refusal(message, {
      ...amending(setTo('domains', [{ name, ...best }])),
      caveat: `${guess} is a guess, and every visitor of "${name}" reaches it${rest.length > 0 ? `; you can also name ${abridged(rest, LISTED_MAX)}` : ''}`,
    })
  }
  const unlisted = first === undefined && named === undefined ? portlessFronts(among) : []
  const ofImages = unlisted.flatMap(({ name: service, image }) =>
    (imagePorts.get(image) ?? []).filter(mayBeWeb).map((port) => ({ service, port })),
  )
  if (ofImages.length > 0)
    return proposing(
      `the files show no web port for "${name}", but the images expose ${abridged(ofImages.map(portText), LISTED_MAX)}`,
      ofImages,
    )
  // A service on the network of its host needs no `ports`, so their absence is no sign that the project lacks a website.
  const mayHaveSite = unlisted.some(({ networkMode }) => networkMode === 'host')
  if (first === undefined && (before ?? service ?? named) === undefined && !mayHaveSite)
    return refusal(`the files show no web port for "${name}"`, {
      drop: [{ option: longOptionOf('domains'), value: name }],
      caveat: `the command leaves out "${name}", so nothing answers there; if the project has a website, name its port instead`,
    })
  if (first === undefined)
    return refusal(`the files show no ${named === undefined ? 'web port' : `port ${named}`} for "${name}"`)
  if (others.length > 0) return proposing(`"${name}" could lead to several ports: ${listed}`, candidates)
  return {
    name,
    service: first.service,
    port: first.port,
    ...(named === undefined && { isPortChosen: true }),
  }
}

/** Enables TLS passthrough for a route to container port 443, unless it has used plain HTTP so far or Traefik labels say how to reach the port. */
function withPassedTls(route: DomainRoute, before: DomainRoute | undefined): DomainRoute {
  const wasPlain = before?.port === HTTPS_PORT && before.passesTls === undefined
  return route.port === HTTPS_PORT && route.balancer === undefined && !wasPlain
    ? { ...route, passesTls: true }
    : route
}

/** Tells whether a service names a port in `expose`, in `ports` or in a Traefik label. */
function mentions(service: LoadedService, port: number): boolean {
  return (
    service.exposed.includes(port) ||
    service.ports.some(({ target, published }) => target === port || published === port) ||
    balancersOf(service).has(port)
  )
}

/** Adapts a domain's route to its service's Traefik labels, or refuses it. The labels' load balancer is reused, as a second would make routers ambiguous. */
function withOwnLabels(route: DomainRoute, services: readonly LoadedService[]): DomainRoute | Remark {
  const { name, port } = route
  const service = services.find((each) => each.name === route.service) as LoadedService
  const refusal = (what: string, remedy: Wording, of = service): Remark => ({
    where: of.where,
    message: `"${of.name}" ${what}`,
    remedy,
  })
  const rival = services.find((each) => routesHost(each, name))
  if (rival !== undefined)
    return refusal(
      `has labels that route "${name}" already`,
      advice`use either the labels or ${setting('domains')}`,
      rival,
    )
  if (isHidden(service))
    return refusal(
      'has a label that turns its routes off',
      'remove traefik.enable=false or constellation.enable=false',
    )
  if (service.networkMode === 'none') return refusal('has no network', 'remove its network_mode')
  if (mayBeProtected(service))
    return refusal(
      `has a router that may restrict access, and "${name}" would bypass it`,
      `add Host(\`${name}\`) to the rule of that router instead`,
    )
  const balancers = balancersOf(service)
  const balancer = balancers.get(port)
  if (balancer !== undefined) return { ...route, balancer }
  if (balancers.size > 0)
    return refusal(
      `has Traefik labels, and they do not lead to port ${port}`,
      `add the label traefik.http.services.NAME.loadbalancer.server.port=${port}, and give each router its "service"`,
    )
  if (reliesOnMainPort(service))
    return refusal(
      'has a TCP router without a port',
      'add the label traefik.tcp.services.NAME.loadbalancer.server.port',
    )
  return route
}
