import type { Host } from '../../contract/host.ts'
import { addWhatIfRoute } from './routes.ts'

const LINKS_REPORT = 'mesh-links'

/** Adds the route, and tells other nodes which connections of this node pass through a relay. */
export function setUp(host: Host): void {
  const { mesh, reports, forecasts } = host
  reports.offer(LINKS_REPORT, () => Object.fromEntries(mesh.connected().map((id) => [id, mesh.via(id)])))
  forecasts.set('service', async () => (await import('./services.ts')).serviceForecast(host))
  forecasts.set('cluster-dns', async () => (await import('./services.ts')).clusterDnsForecast)
  addWhatIfRoute(host.routes, async (target, signal) =>
    (await import('./scenarios.ts')).whatIf(host, LINKS_REPORT, target, signal),
  )
}
