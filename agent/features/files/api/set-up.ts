import type { Copies } from '../../../../providers/sources/copies.ts'
import type { SourceRecords } from '../../../../providers/sources/records.ts'
import type { HostReport } from '../../../../providers/sources/source.ts'
import type { Host } from '../../../contract/host.ts'
import type { FilesOptions } from '../settings.ts'
import type { Targets } from '../sync/targets.ts'
import { hostReports } from './hosts.ts'
import { addPushRoutes } from './push-routes.ts'
import { writesOf } from './requests.ts'
import { addSourceRoutes } from './routes.ts'

/** Every node answers about sources and takes their commands, whether it keeps copies or not. */
export function setUpApi(
  host: Host<FilesOptions>,
  records: SourceRecords,
  copies: Copies,
  targets: Pick<Targets, 'of'>,
): void {
  const { node, client, clock } = host
  const reportOf = (name: string): HostReport => ({
    ...copies.report(name),
    targets: targets.of(name),
  })
  const askHosts = hostReports(host, host.options().keepsCopies ? reportOf : null)
  addSourceRoutes(host.routes, {
    ...writesOf(host, records),
    ...{ node, copies, askHosts },
    hasLeader: () => client.status().leader !== null,
    wall: () => clock.wall(),
  })
  addPushRoutes(host.routes, {
    ...writesOf(host, records),
    node,
    copies,
    clock,
    options: () => host.options(),
  })
}
