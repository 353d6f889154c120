/* Whether anything serves the domains of a project. Routes from the user's own labels may be meant for any proxy, so they do not count. */

import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import {
  copiesOf,
  hasRoutedService,
  routingOf,
  versionInForce,
} from '../../../../providers/projects/model/record.ts'
import type { Routing } from '../../../../providers/projects/model/routing.ts'
import type { ServiceShape } from '../../../../providers/projects/model/version.ts'
import { type Cluster, nodeOf } from '../../../../providers/projects/schedule/cluster.ts'
import { listed } from '../../../../runtime/words.ts'
import type { Host } from '../../../contract/host.ts'
import type { Disruption } from '../../../findings/outages.ts'
import type { RouteAnswers } from '../contract/route-answers.ts'

/** The remedy for a domain without Traefik. It has `--open-ports` because the host's firewall applies to Traefik, unlike to a port that Docker publishes. */
export const START_TRAEFIK =
  'run `sudo constellation setup --traefik --open-ports` on the hosts that visitors reach'

/** Tells whether a project keeps port 80 or 443 for a server of its own, which then answers for its domains. */
export function servesItself({ unpublish }: Routing, services: readonly ServiceShape[]): boolean {
  return (
    unpublish === false &&
    services.some(
      ({ ports, isOnHostNetwork }) => isOnHostNetwork || ports.some((port) => /^(80|443)\/tcp$/.test(port)),
    )
  )
}

/** Returns the domains of a project that only a Traefik can serve. @param groups the records of all its service groups, the main one first */
export function domainsForTraefik(groups: readonly Project[]): readonly string[] {
  const routing = routingOf(groups[0])
  const services = groups.flatMap((each) => versionInForce(each)?.shape.services ?? [])
  return routing === undefined || servesItself(routing, services)
    ? []
    : routing.domains.map(({ name }) => name)
}

/** Words the problem that a project's domains are or may be unserved because no Traefik runs, with the remedy. */
export function describeUnserved(domains: readonly string[], absence: Disruption): Disruption {
  return absence.state === 'down'
    ? {
        ...absence,
        cause: `nothing serves ${listed(domains)}, because ${absence.cause}; ${START_TRAEFIK}`,
      }
    : { ...absence, cause: `${listed(domains)} may not be served: ${absence.cause}` }
}

/** Says why no Traefik could be asked to check a project's domains; undefined if one may well serve them, for example on other ports. */
export async function whyUnserved(
  { views }: Pick<Host, 'views'>,
  groups: readonly Project[],
): Promise<RouteAnswers['unserved']> {
  const domains = domainsForTraefik(groups)
  if (domains.length === 0) return undefined
  const absence = (await views.traefikAbsence?.()) ?? null
  if (absence !== null)
    return { text: describeUnserved(domains, absence).cause, lacksTraefik: absence.state === 'down' }
  // The agent takes a second to notice a new Traefik, and cannot ask it for a route until then.
  const isExpected = views
    .docker?.()
    .containers.some(({ state, traefik }) => state === 'running' && traefik?.pollsOwnHost)
  if (isExpected && views.traefik?.own.routes() === null)
    return { text: `${listed(domains)} may not be served: Traefik has just started`, lacksTraefik: false }
  const entry = (await views.entryDisruption?.()) ?? null
  if (entry === null) return undefined
  const text = `${listed(domains)} may not be served: ${entry.cause}; \`constellation status\` has the remedy`
  return { text, lacksTraefik: false }
}

/** Explains that a project gets no requests because all its replicas behind Traefik are on cordoned hosts; null if they are not. */
export function whyCordoned(project: string, cluster: Cluster): string | null {
  const hosts = groupsOf(project, cluster.projects)
    .filter(hasRoutedService)
    .flatMap((record) => copiesOf(record).map(({ node }) => node))
  const [host] = hosts
  if (host === undefined || !hosts.every((each) => nodeOf(cluster, each)?.isCordoned)) return null
  return `${host} is cordoned, and gets no requests until \`sudo constellation uncordon ${host}\``
}
