import { hostOf } from '../../../discovery/catalog/node-view.ts'
import { parseRange } from '../../../providers/reach/addresses.ts'
import type { DirectRoutes } from '../../../providers/reach/direct/direct-routes.ts'
import type { SecondAddresses } from '../../../providers/reach/direct/second-addresses.ts'
import type { ReachOptions } from '../../../providers/reach/options.ts'
import { Reach } from '../../../providers/reach/reach.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import { anyProxy } from './any.ts'
import { nameSource, serviceSource } from './any-findings.ts'
import { ContainerAdmission } from './bridge/admission.ts'
import { localRouteSource } from './bridge/findings.ts'
import { addBridgeRoute, bridgeSurvey } from './bridge/survey.ts'
import { setUpExposure } from './exposure/part.ts'
import { listenerSource } from './findings.ts'
import { limitSource } from './limit-findings.ts'
import { reportContext } from './report/context.ts'
import { addReachRoute } from './report/route.ts'
import type { ReachConfig } from './settings.ts'
import { tunnelProbes } from './tunnel-probe.ts'

const directRoutesModule = onFirstUse<typeof import('../../../providers/reach/direct/direct-routes.ts')>(
  import.meta,
  '../../../providers/reach/direct/direct-routes.ts',
)

/** Carries connections to other hosts. It runs on every node, since a label on any host can ask for a tunnel. */
export function setUp(host: Host<ReachConfig>): void {
  setUpExposure(host)
  const { node, mesh, catalog, views } = host
  const { carried } = host.descriptors
  const read = (): ReachOptions => ({
    ...host.options(),
    range: parseRange(host.options().range),
    connectionsMax: Math.min(host.options().connectionsMax, carried.connections),
  })
  let options = read()
  const admission = new ContainerAdmission(host)
  const reach = new Reach({
    ...host,
    owner: () => ({ name: node, address: hostOf(mesh.advertise), isBehindNat: mesh.behindNat }),
    options: () => options,
    admitsContainer: (address, service) => admission.admits(address, service),
    listenersMax: carried.listeners,
    flowsMax: carried.flows,
    projectPorts: () => {
      if (views.projectPorts === undefined) throw new Error('forwarded ports need the records of projects')
      return views.projectPorts()
    },
    catalog: catalog.store,
    local: catalog.local,
    onFallback: (address, copy) => views.requestLog?.()?.noteFallback(address, copy),
    confirmer: () => views.writeConfirmer,
    containerPlace: (instance, port) => views.containerPlace?.(instance, port) ?? null,
  })
  const proxy = anyProxy(host, reach, () => options)
  views.proxyNames = proxy
  views.portForwarder = () => reach.forwarding()
  const direct = setUpDirectRoutes(host)
  views.isInstanceIdle = (instance) => reach.tunnelServer.isIdle(instance) && !direct?.isInUse(instance)
  host.onConfig(() => {
    options = read()
    reach.reconfigure()
    proxy.reconfigure()
  })
  host.findings.add(listenerSource(node, reach.listeners))
  const hasVisitors = (): boolean => views.traefik?.isPolled() === true
  for (const source of tunnelProbes(node, { catalog: catalog.store, dialer: reach.dialer, hasVisitors }))
    host.findings.add(source)
  host.findings.add(limitSource(node, { catalog: catalog.store, traffic: reach.traffic, hasVisitors }))
  const range = (): string => host.options().range
  host.findings.add(localRouteSource(node, range))
  host.findings.add({ find: () => admission.findings(() => reach.listeners.services()) })
  addBridgeRoute(host.routes, bridgeSurvey(host, range))
  host.findings.add(serviceSource(catalog.store))
  host.findings.add(nameSource(node, proxy, reach.listeners))
  addReachRoute(host.routes, reportContext(host, reach, proxy))
  host.run('tunnels', reach, { startsEarly: true })
  host.run('the addresses of services', proxy, { startsEarly: true })
}

/** Returns null on a host without Docker. */
function setUpDirectRoutes(host: Host): DirectRoutes | null {
  const { node, views, catalog, readiness, clock, log } = host
  if (views.containers === undefined) return null
  const { engine, source } = views.containers
  const { dataDir } = host.config()
  let addresses: Promise<SecondAddresses> | undefined
  const load = async (): Promise<SecondAddresses> =>
    new (await import('../../../providers/reach/direct/second-addresses.ts')).SecondAddresses(
      { node, dataDir },
      engine,
    )
  const direct = new (directRoutesModule().DirectRoutes)(
    { dataDir },
    {
      source,
      local: catalog.local,
      addresses: () => (addresses ??= load()),
      isStopping: () => readiness.isStopping,
      clock,
      log,
    },
  )
  views.directRoutes = direct
  host.run('direct routes', direct, { startsEarly: true })
  return direct
}
