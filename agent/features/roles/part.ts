import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { RoleChecks } from '../../../providers/roles/checks.ts'
import type { InstanceAccess } from '../../../providers/roles/places.ts'
import { OwnCopies } from '../../../providers/roles/replication/own-copies.ts'
import { SetRecords } from '../../../providers/roles/replication/records.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import { roleSource } from './findings.ts'
import { DatabaseReplication } from './replication.ts'
import { addRolesRoutes } from './routes.ts'
import type { RolesOptions } from './settings.ts'

const surveyModule = onFirstUse<typeof import('../../../providers/roles/replication/survey.ts')>(
  import.meta,
  '../../../providers/roles/replication/survey.ts',
)
const reportModule = onFirstUse<typeof import('./report.ts')>(import.meta, './report.ts')

/** Asks the databases of this node for their roles, and forms the sets whose lease it holds. */
export function setUp(host: Host<RolesOptions>): void {
  const { node, views, clock: timers } = host
  const { local, store: catalog } = host.catalog
  const access: InstanceAccess = {
    nodeAddress: () => local.record().address,
    isBehindNat: () => host.mesh.behindNat,
    containerPlace: (id, port) => views.containerPlace?.(id, port) ?? null,
    containerNetwork: (id) => views.containerNetwork?.(id) ?? null,
    loginDir: () => host.options().loginDir,
  }
  const records = new SetRecords(host.keys, host)
  const hasSet = ({ name, id }: ServiceInstance): boolean => {
    const record = records.get(name)
    return (
      record !== null &&
      !(record?.stage === 'forming' && record.founders[0] === surveyModule().copyKey(node, id))
    )
  }
  const checks = new RoleChecks({ local, catalog, access, hasSet, timers, log: host.log })
  const replication = new DatabaseReplication(host, records)
  new OwnCopies({ ...host, local, access, timers })
  addRolesRoutes(host.routes, {
    records,
    report: (only, signal) => reportModule().rolesReport(only, host, records, signal),
  })
  host.findings.add(roleSource(host, checks, replication))
  host.leases.annotate((lease) => replication.annotate(lease))
  host.forecasts.set('primary', async () =>
    (await import('./forecast.ts')).primaryForecast(catalog, (await host.client.read('stale')).view),
  )
  host.run('role checks', checks, { startsEarly: true })
  host.run('the records of sets', records)
  host.run('replication', replication, { handsOver: true, yields: true })
}
