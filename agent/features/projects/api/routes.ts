import type { Routes } from '../../../http/route-table.ts'
import { addAccountRoutes } from '../account/routes.ts'
import { addCheckoutRoutes } from '../checkout/routes.ts'
import { addExportRoutes } from '../export/routes.ts'
import { addJobRoutes } from '../jobs/routes.ts'
import { addKitRoutes } from '../kit/routes.ts'
import { addReleaseRoutes } from '../release/routes.ts'
import { addUpdateRoutes } from '../updates/part.ts'
import { addClusterBackupRoutes } from './backups/cluster-routes.ts'
import { addBackupRoutes } from './backups/routes.ts'
import { addChangeRoutes } from './change-routes.ts'
import type { ProjectsContext } from './context.ts'
import { addFollowRoutes } from './follow-routes.ts'
import { addProjectRoutes } from './project-routes.ts'
import { addRecipientRoutes, addSecretRoutes } from './secret-routes.ts'
import { addStandbyRoutes } from './standby-routes.ts'

/** /api/v1/projects, without the logs, /api/v1/backups, /api/v1/recovery-kit, /api/v1/recipients and /api/v1/secrets. */
export function addApiRoutes(routes: Routes, context: ProjectsContext): void {
  addProjectRoutes(routes, context)
  addChangeRoutes(routes, context)
  addStandbyRoutes(routes, context)
  addAccountRoutes(routes, context)
  addReleaseRoutes(routes, context)
  addExportRoutes(routes, context)
  addBackupRoutes(routes, context)
  addClusterBackupRoutes(routes, context)
  addKitRoutes(routes, context)
  addCheckoutRoutes(routes, context)
  addJobRoutes(routes, context)
  addFollowRoutes(routes, context)
  addUpdateRoutes(routes, context)
  addRecipientRoutes(routes, context)
  addSecretRoutes(routes, context, () => context.clusterOf().nowMs)
}
