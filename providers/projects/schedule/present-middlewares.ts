import { isLoopback } from '../../../discovery/host-port.ts'
import { ProjectError } from '../model/errors.ts'
import { groupsOf, projectOf } from '../model/groups.ts'
import { divided, parseRanges } from '../model/ports/ranges.ts'
import type { Project } from '../model/project.ts'
import { versionOf, without } from '../model/record.ts'
import {
  guardedDomains,
  guardedPorts,
  middlewaresOf,
  portText,
  type Routing,
  type ServicePort,
  unpublishedOf,
} from '../model/routing.ts'
import type { ProjectShape, ServiceShape, Version } from '../model/version.ts'
import type { Cluster } from './cluster.ts'

/** The domains of a project, and its services. */
interface Routes {
  readonly routing?: Routing | undefined
  readonly services: readonly ServiceShape[]
}

/**
 * Returns an earlier shape with the middlewares that the project's domains have now, so that no rollback or restore removes a login.
 * The ports of these domains that are closed now stay closed.
 * @throws ProjectError `PRJ_REFUSED` if that shape passes the TLS of such a domain through, cannot keep its port closed, or has other routes in its place
 */
export function withPresentMiddlewares(
  shape: Version['shape'],
  project: Project | undefined,
  cluster: Cluster,
): Version['shape'] {
  const present = project && versionOf(project, project.current)?.shape.routing
  if (project === undefined || present?.middlewares === undefined) return shape
  const running = groupsOf(projectOf(project), cluster.projects).flatMap(
    (each) => versionOf(each, each.current)?.shape.services ?? [],
  )
  const guarded = withMiddlewares(shape, present.middlewares)
  const [exposure] = exposuresOf({ routing: present, services: running }, guarded)
  if (exposure !== undefined)
    throw new ProjectError('PRJ_REFUSED', `nothing has changed, because in that version ${exposure}`, {
      remedy:
        'name the middlewares in the labels of its files and deploy those, or give up the login with `deploy --no-middleware`',
    })
  return withClosedPorts(guarded, present, running)
}

/**
 * Returns a sentence for each service that a change opens while it ends a domain with middlewares. A shape does not say which names
 * the labels route, so any such service may take the place of that domain.
 */
export function exposuresOf(before: Routes, after: Routes): readonly string[] {
  const ended = guardedDomains(before.routing)
    .map(({ name }) => name)
    .filter((name) => !after.routing?.domains.some((each) => each.name === name))
  if (ended.length === 0) return []
  return [...unguardedIn(after).difference(unguardedIn(before))].map(
    (service) => `"${service}" is routed without the middlewares of ${ended.join(', ')}`,
  )
}

/** Returns the routed services that have no domain with middlewares. */
export function unguardedIn({ routing, services }: Routes): ReadonlySet<string> {
  const routed = services.filter(({ isRouted, isJob }) => isRouted && !isJob).map(({ name }) => name)
  return new Set(routed).difference(new Set(guardedDomains(routing).map(({ service }) => service)))
}

/** Tells whether other hosts reach a TCP port of a container at a fixed port of its host. */
export function isPublished(services: readonly ServiceShape[], { service, port }: ServicePort): boolean {
  const { published = [], isOnHostNetwork = false } = services.find(({ name }) => name === service) ?? {}
  return (
    isOnHostNetwork ||
    published.some(
      ({ protocol, target, first, last, boundTo = '' }) =>
        protocol === 'tcp' && port >= target && port <= target + last - first && !isLoopback(boundTo),
    )
  )
}

function withClosedPorts(
  shape: ProjectShape,
  present: Routing,
  running: readonly ServiceShape[],
): ProjectShape {
  const { routing, services } = shape
  const guarded = guardedDomains(present).filter((each) => !isPublished(running, each))
  const earlier = routing?.domains.filter(({ name }) => guarded.some((each) => each.name === name)) ?? []
  // A service that has a routed port but no route lends its network to another.
  const lenders = services.filter(
    ({ isRouted, published }) => !isRouted && published?.some((each) => each.isRouted),
  )
  const opened = [...guardedPorts(present), ...guarded, ...earlier]
    .flatMap(({ service, port }) => [
      { service, port },
      ...lenders.map(({ name }) => ({ service: name, port })),
    ])
    .filter((each) => isPublished(services, each) && !isPublished(running, each))
  const unclosable = opened.find(
    ({ service }) =>
      routing === undefined || services.some((each) => each.name === service && each.isOnHostNetwork),
  )
  if (unclosable !== undefined)
    throw new ProjectError(
      'PRJ_REFUSED',
      `that version would open ${portText(unclosable)} on its host, without the middlewares of its domain`,
      { remedy: 'deploy its files again, or first deploy with --no-middleware' },
    )
  if (routing === undefined) return shape
  // A shape does not list the ports that Docker chooses, so `unpublish` closes those of the domains unseen.
  const unseen = present.unpublish && !routing.unpublish ? [...guardedPorts(present), ...earlier] : []
  const all = [...routing.unpublished, ...opened, ...unseen]
  const unpublished = [
    ...new Map(all.map(({ service, port }) => [portText({ service, port }), { service, port }])).values(),
  ]
  const closed = { ...routing, ...(present.unpublish && { unpublish: true }), unpublished }
  return {
    ...shape,
    routing: closed,
    services: services.map((each) => withoutPorts(each, unpublishedOf(closed, each.name))),
  }
}

/** Removes ports of the container from a shape, so that no host reserves them and no floating address forwards them. */
function withoutPorts(service: ServiceShape, closed: readonly number[]): ServiceShape {
  const ranges = (service.published ?? []).flatMap((range) =>
    divided(
      range,
      closed.flatMap((port) => parseRanges(`${port - range.target + range.first}/tcp`)),
    ),
  )
  const gone = ranges.filter(({ protocol, target }) => protocol === 'tcp' && closed.includes(target))
  if (gone.length === 0 || service.isOnHostNetwork) return service
  const published = ranges.filter((range) => !gone.includes(range))
  const ports = service.ports.filter((text) => !gone.some(({ first }) => text === `${first}/tcp`))
  return { ...without(service, 'published'), ports, ...(published.length > 0 && { published }) }
}

function withMiddlewares(shape: ProjectShape, present: readonly string[]): ProjectShape {
  const { routing } = shape
  const covers = (middlewares: readonly string[], domain: string): boolean =>
    middlewaresOf({ middlewares }, domain).length > 0
  const kept = present.filter((entry) => routing?.domains.some(({ name }) => covers([entry], name)))
  if (routing === undefined || kept.length === 0) return shape
  const passed = routing.domains.find(({ name, passesTls }) => passesTls && covers(kept, name))
  if (passed !== undefined)
    throw new ProjectError(
      'PRJ_REFUSED',
      `that version passes the TLS of ${passed.name} through, so it would lose its middlewares`,
      { remedy: 'first deploy with --no-middleware' },
    )
  const earlier = routing.domains.flatMap(({ name }) =>
    covers(kept, name) ? [] : middlewaresOf(routing, name).map((each) => `${name}=${each}`),
  )
  return { ...shape, routing: { ...routing, middlewares: [...kept, ...earlier] } }
}
