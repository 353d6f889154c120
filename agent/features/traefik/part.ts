import { textToKey } from '../../../consensus/client.ts'
import type { HeldPolls } from '../../../providers/traefik/polls/held-polls.ts'
import { bootIdOf } from '../../../runtime/boot-id.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import type { Host } from '../../contract/host.ts'
import { hasApplied } from './applied-route.ts'
import { traefikSources } from './findings/findings.ts'
import { hiddenSource } from './findings/hidden-findings.ts'
import { watchReleases } from './findings/release-watch.ts'
import { serverSources } from './findings/server-findings.ts'
import { movedProxyFindings } from './front-proxy/findings.ts'
import { lostHere, ownContainers, ownProxy } from './front-proxy/place.ts'
import { addProxyRoute } from './front-proxy/route.ts'
import { Handover } from './handover.ts'
import { setUpLogins } from './logins/part.ts'
import { StoredMiddlewares } from './logins/stored.ts'
import { resolversOf, tunnelsOnlyOf } from './options.ts'
import { watchOwnTraefik } from './own-watch.ts'
import { addPollersRoute, Pollers } from './pollers.ts'
import { traefikAbsence } from './presence.ts'
import { addUiStateRoute } from './published.ts'
import { ReloadableTraefik } from './reloadable-traefik.ts'
import { addTraefikRoutes, traefikStatus } from './routes.ts'
import type { TraefikConfig } from './settings.ts'
import { uiFindings } from './ui-route.ts'

/** Serves the document that Traefik polls. While the provider is off, its routes say so. */
export function setUp(host: Host<TraefikConfig | null>): void {
  const options = host.options()
  const synced = (): boolean => host.readiness.synced()
  const isStopping = (): boolean => host.readiness.isStopping
  const place = { dataDir: host.config().dataDir, bootId: bootIdOf(process.env) }
  const resolvers = resolversOf(host.config())
  const catalog = host.catalog.store
  const middlewares = new StoredMiddlewares(host.secrets)
  const traefik =
    options &&
    new ReloadableTraefik(options, {
      ...host,
      catalog,
      synced,
      isStopping,
      place,
      resolvers,
      middlewares,
      tunnelsOnly: () => tunnelsOnlyOf(host.config()),
      zone: host.config().node.meta.zone,
    })
  addTraefikRoutes(host.routes, host.node, traefik, host.views)
  const pollers = new Pollers(host, traefik)
  addPollersRoute(host.routes, pollers)
  host.views.publishedName = () => host.options()?.uiHost ?? null
  addUiStateRoute(host.routes, host.views.publishedName, async (name) =>
    (await import('./ui-state.ts')).uiStateOf(host, pollers, name),
  )
  addProxyRoute(host.routes, async (names, signal) =>
    (await import('./front-proxy/survey.ts')).surveyProxy(host, names, signal),
  )
  setUpLogins(host, traefik, middlewares, pollers)
  host.forecasts.set('traefik', async () =>
    (await import('./forecast.ts')).traefikForecast(await pollers.ask()),
  )
  host.views.hasTraefik = async () => {
    if (traefik?.isPolled()) return true
    const answer = await pollers.ask()
    return answer.pollers.length + answer.missing.length > 0
  }
  host.views.traefikAbsence = traefikAbsence(host, traefik)
  const published = () => host.catalog.local.published().version
  const handover = new Handover({ ...host, catalog, published, traefik, hasApplied })
  host.views.routesApplied = (signal) => handover.applied(signal)
  host.status.add(traefikStatus(traefik))
  for (const source of traefikSources(host, traefik)) host.findings.add(source)
  new MetricGroup(host.metrics, 'constellation_traefik_').readGauges(
    'document_items',
    'The routers, services, servers and problems of the document; only on nodes that a Traefik has polled',
    ['kind'],
    () => Object.entries(traefik?.counts() ?? {}),
  )
  if (options === null || traefik === null) return
  host.views.traefik = traefik
  for (const source of serverSources(host, traefik)) host.findings.add(source)
  addOutages(host)
  host.findings.add(hiddenSource(traefik))
  host.findings.add({ isShared: true, find: () => uiFindings(traefik.settings, host.isAccessOff()) })
  host.findings.add({
    find: () => {
      const proxy = ownProxy(host.views)
      if (proxy === null) return []
      return movedProxyFindings(host.node, proxy, lostHere(proxy, host.views), ownContainers(host.views))
    },
    probe: async () => {
      const proxy = ownProxy(host.views)
      return proxy === null ? [] : (await import('./front-proxy/probe.ts')).probeProxy(host, proxy)
    },
  })
  watchReleases(host, traefik)
  host.onConfig(() => traefik.configure(host.options() ?? options, resolversOf(host.config())))
  host.run('traefik', traefik.memory)
  host.run('silent hosts', traefik.silent)
  host.run('held polls', traefik.held)
  alertHeldPolls(host, traefik.held)
  host.run('the Traefik of this host', traefik.own, { startsEarly: true })
  host.run('the watch on Traefik', watchOwnTraefik(host, traefik.own, pollers))
}

/** Tells the held polls of all that a document is made from. The agent's own keys hold the memory of routes, logins and certificates. */
function alertHeldPolls(host: Host, { alert }: HeldPolls): void {
  host.catalog.store.onChange({ kind: 'all' }, alert)
  host.membership.onChange(alert)
  host.onConfig(alert)
  host.client.watch({ kind: 'prefix', prefix: textToKey('constellation/') }, alert)
}

/** A project tells of its own services, so only the others are applications here. */
function addOutages(host: Host): void {
  const routedServices: Host['views']['routedServices'] = async (...args) =>
    (await import('./findings/outages.ts')).routedServices(host, ...args)
  host.views.routedServices = routedServices
  host.findings.add({
    outages: async (found) =>
      (await routedServices(found)).flatMap(({ service, project, disruption }) =>
        project === null && disruption !== null
          ? { kind: 'service' as const, name: service, ...disruption }
          : [],
      ),
  })
}
