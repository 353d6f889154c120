import { isGatewayError } from '../../../../providers/traefik/local-request.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import type { Host } from '../../../contract/host.ts'
import { ANSWER_MS, type Asking, repliesTo } from '../route-check/replies.ts'
import type { RouteAnswers } from './route-answers.ts'
import { routerUrls, urlsOf } from './urls.ts'

type Visit = RouteAnswers['routes'][number]

/** How many other hosts are asked when this one has no Traefik. */
const OTHERS_MAX = 8

/** Asks for the URLs of a project as a visitor would: through the Traefik of this host, or else of another. It never rejects. */
export async function visitRoutes(
  host: Host,
  report: string,
  project: string,
  signal: AbortSignal,
): Promise<Visit[]> {
  // A closed route may answer with a redirect, or with a 500 that looks like the application's own.
  const closed = ((await host.views.logins?.faults()) ?? []).filter(
    (each) => each.project === project && each.state !== null,
  )
  if (closed.length > 0)
    return closed.map(({ router, finding }) => ({
      url: routerUrls(router)[0] ?? 'a route',
      node: host.node,
      fault: 'is closed',
      closed: finding.detail ?? finding.seen,
    }))
  const own = await visitHere(host, project, signal)
  if (own.length > 0) return own
  const others = host.membership
    .members()
    .filter(({ name, status }) => status === 'alive' && name !== host.node)
  const { answers } = await host.reports.askAll(others.slice(0, OTHERS_MAX), {
    name: report,
    question: () => project,
    read: readVisits,
    timeoutMs: ANSWER_MS + 2_000,
    signal,
  })
  // What only one Traefik gets wrong is the trouble of its host, which has its own findings.
  const byUrl = Map.groupBy([...answers.values()].flat(), ({ url }) => url)
  return [...byUrl.values()].flatMap(
    (visits) => visits.find(({ fault }) => fault === null) ?? visits.slice(0, 1),
  )
}

/** The same through the Traefik of this host. Empty if none polls this agent. */
export async function visitHere(
  host: Pick<Host, 'node' | 'views'>,
  project: string,
  signal: AbortSignal,
): Promise<Visit[]> {
  if (host.views.traefik?.own.routes()?.state !== 'current') return []
  const visits = (await urlsOf(host, project)).map(async (url) => {
    const visit = await visitUrl(url, { signal })
    return visit === undefined ? [] : [{ url, node: host.node, ...visit }]
  })
  return (await Promise.all(visits)).flat()
}

/**
 * Says whether a URL leads to its application: a login, a redirect and a 404 are answers, and so is an error of the application itself.
 * Returns undefined if nothing on this host takes the connection.
 */
export async function visitUrl(
  url: string,
  asking: Asking,
): Promise<Pick<Visit, 'fault' | 'serverError' | 'isSilent'> | undefined> {
  const replies = await repliesTo(url, asking)
  if (replies.length === 0) return undefined
  const unreached = replies.find(({ status }) => status === null || isGatewayError(status))
  if (unreached?.fault)
    return { fault: unreached.fault, ...(unreached.status === null && { isSilent: true }) }
  const serverError = replies.find(({ fault }) => fault)?.fault
  return { fault: null, ...(serverError && { serverError }) }
}

function readVisits(answer: unknown): Visit[] {
  if (!Array.isArray(answer)) throw new Error('that is no list of routes')
  return answer.map(fieldsOf).map(({ url, node, fault, serverError, isSilent }) => ({
    url: String(url),
    node: String(node),
    fault: typeof fault === 'string' ? fault : null,
    ...(typeof serverError === 'string' && { serverError }),
    ...(isSilent === true && { isSilent }),
  }))
}
