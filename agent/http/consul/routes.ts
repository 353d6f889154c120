import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'
import { addAgentCheckRoutes } from './agent/checks.ts'
import { addForceLeaveRoute } from './agent/force-leave.ts'
import { addJoinRoute } from './agent/join.ts'
import { addMaintenanceRoutes } from './agent/maintenance.ts'
import { addAgentMonitorRoutes } from './agent/monitor.ts'
import { addAgentNodeRoutes } from './agent/node.ts'
import { addAgentHealthRoutes } from './agent/service-health.ts'
import { addAgentServiceRoutes } from './agent/services.ts'
import { addAgentTelemetryRoutes } from './agent/telemetry.ts'
import { addEventRoutes } from './agent/user-events.ts'
import { addCatalogRoutes } from './catalog/catalog.ts'
import { addCoordinateRoutes } from './catalog/coordinate.ts'
import { addDeclarationRoutes } from './catalog/declarations.ts'
import { addHealthRoutes } from './catalog/health.ts'
import { addServiceMeshRoutes } from './catalog/service-mesh.ts'
import { ConsulCatalog } from './consul-service.ts'
import { addAutopilotRoutes } from './operator/autopilot.ts'
import { addKeyringRoutes } from './operator/keyring.ts'
import { addOperatorRoutes } from './operator/raft.ts'
import { addStatusRoutes } from './operator/status.ts'
import { addUsageRoutes } from './operator/usage.ts'
import { addKvRoutes } from './store/kv.ts'
import { addSessionRoutes } from './store/session.ts'
import { addSnapshotRoutes } from './store/snapshot.ts'
import { addTransactionRoutes } from './store/txn.ts'

/** Consul's interface: /v1/* with plain-text errors. */
export function addConsulRoutes(routes: RouteTable, context: HttpContext): void {
  addKvRoutes(routes, context)
  addSessionRoutes(routes, context)
  addTransactionRoutes(routes, context)
  addSnapshotRoutes(routes, context)

  addAgentNodeRoutes(routes, context)
  addForceLeaveRoute(routes, context)
  addJoinRoute(routes, context)
  addAgentServiceRoutes(routes, context)
  addAgentCheckRoutes(routes, context)
  addAgentHealthRoutes(routes, context)
  addMaintenanceRoutes(routes, context)
  addAgentTelemetryRoutes(routes, context)
  addAgentMonitorRoutes(routes, context)
  addEventRoutes(routes, context)

  // Only these and the usage count the agents as instances of the service `consul`.
  const shown = { ...context, catalog: new ConsulCatalog(context.catalog, context.membership) }
  addCatalogRoutes(routes, shown)
  addHealthRoutes(routes, shown)
  addServiceMeshRoutes(routes, shown)
  addDeclarationRoutes(routes, context)
  addCoordinateRoutes(routes, context)

  addStatusRoutes(routes, context)
  addOperatorRoutes(routes, context)
  addAutopilotRoutes(routes, context)
  addKeyringRoutes(routes, context)
  addUsageRoutes(routes, shown)
}
