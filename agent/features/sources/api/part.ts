import type { Copies } from '../../../../providers/sources/copies.ts'
import type { SourceRecords } from '../../../../providers/sources/records.ts'
import type { Host } from '../../../contract/host.ts'
import { type OwnReports, setUpFindings } from '../health/findings.ts'
import { announceRevisions, setUpMetrics } from '../health/telemetry.ts'
import type { FilesOptions } from '../settings.ts'
import type { Targets } from '../sync/targets.ts'
import { hostReports } from './hosts.ts'
import { addPushRoutes } from './push-routes.ts'
import { writesOf } from './requests.ts'
import { addSourceRoutes } from './routes.ts'
import { addSyncRoutes } from './sync-routes.ts'

/** Every node answers about sources and takes their commands, whether it keeps copies or not. */
export function setUpApi(
  host: Host<FilesOptions>,
  records: SourceRecords,
  copies: Copies,
  targets: Targets,
): void {
  const { node, client, clock } = host
  const reports: OwnReports = {
    of: (name) => ({ ...copies.report(name), targets: targets.of(name) }),
    onChange(listener) {
      const stops = [copies.onChange(listener), targets.onChange(listener)]
      return () => {
        for (const stop of stops) stop()
      }
    },
  }
  const own = host.options().keepsCopies ? reports : null
  const askHosts = hostReports(host, own?.of ?? null)
  host.views.holdersOfPushed = async (names, signal) => {
    const pushed = names.filter((name) => records.sources.values.get(name)?.origin === null)
    const answers = await askHosts(pushed, signal)
    const holdersOf = (name: string): readonly string[] =>
      answers.flatMap((each) =>
        typeof each.reports !== 'string' && each.reports.get(name)?.revision ? each.node : [],
      )
    return new Map(pushed.map((name) => [name, holdersOf(name)]))
  }
  host.belongings.push({
    kind: 'files',
    async list(leaving, signal) {
      const names = [...records.sources.values].flatMap(([name, { revisions }]) =>
        revisions.length > 0 ? name : [],
      )
      const holders = await host.views.holdersOfPushed?.(names, signal)
      return (await import('./belongings.ts')).pushedBelongings(leaving, holders ?? new Map())
    },
  })
  setUpFindings(host, records, own, askHosts)
  setUpMetrics(host, records, own)
  announceRevisions(host, records)
  addSourceRoutes(host.routes, {
    ...writesOf(host, records),
    ...{ node, copies, askHosts },
    hasLeader: () => client.status().leader !== null,
    wall: () => clock.wall(),
  })
  addSyncRoutes(host.routes, { records, copies, targets, client, keepsCopies: own !== null })
  addPushRoutes(host.routes, {
    ...writesOf(host, records),
    node,
    copies,
    clock,
    options: () => host.options(),
  })
}
