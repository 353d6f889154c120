import { FigureGatherer } from '../../../../../agent/features/projects/figures/gather.ts'
import type { Member } from '../../../../../discovery/membership/types.ts'
import { NodeReports } from '../../../../../discovery/mesh/reports.ts'
import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'

/** A gatherer whose hosts answer as these functions do. A host with null has failed. */
export function gathererOver(
  store: Pick<ProjectStore, 'projects'>,
  hosts: Readonly<Record<string, (() => unknown) | null>>,
  now = (): number => 0,
): FigureGatherer {
  const members = Object.entries(hosts).map(
    ([name, answer]) => ({ id: name, name, status: answer ? 'alive' : 'failed' }) as Member,
  )
  const request = async (peer: string) => Buffer.from(JSON.stringify(hosts[peer]?.()))
  const host = {
    options: () => ({ hasFigures: true }),
    views: {},
    clock: { now, wall: Date.now },
    membership: { members: () => members },
    reports: new NodeReports({ mesh: { id: 'self', request, onRequest: () => () => {} } }),
  }
  return new FigureGatherer(host, store, 'figures')
}
