/* What the product says about the pools of all sequences, for the operations that expect a takeover or forbid one. */

import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import type { PoolSnapshotList } from '../../../agent/features/projects/api/standby-answers.ts'
import { api } from '../../lab/contenders/constellation.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { Project } from '../model.ts'
import type { Play } from '../play.ts'
import { forEach } from './hosts.ts'

/** A group with a standby, as it was at one moment. */
export interface Pool {
  readonly play: Play
  readonly project: Project
  /** The name of its record. */
  readonly name: string
  readonly standby: NonNullable<ProjectDetail['standby']>
}

/** Returns the pools of the projects that must run. */
export async function poolsOf(plays: readonly Play[]): Promise<Pool[]> {
  const pools: Pool[] = []
  await forEach(plays, async (play, project) => {
    const detail = project.mustRun ? await play.watch.detail(project) : null
    for (const { standby, summary } of detail === null ? [] : (detail.groups ?? [detail]))
      if (standby?.epoch) pools.push({ play, project, name: summary.name, standby })
  })
  return pools
}

/** Returns what a host says about the standby of a pool now. */
export async function standbyNow({ project, name }: Pool, host: Host): Promise<ProjectDetail['standby']> {
  const detail = await api<ProjectDetail>(host, `projects/${project.name}`)
  return (detail.groups ?? [detail]).find(({ summary }) => summary.name === name)?.standby
}

/** Returns the folders of the snapshots with unsent writes. */
export async function unsentOf({ play, name }: Pool): Promise<string[]> {
  const { snapshots } = await api<PoolSnapshotList>(play.cluster.living[0], `projects/${name}/snapshots`)
  return snapshots.flatMap(({ kind, places }) => (kind === 'unsent' ? places.map(({ path }) => path) : []))
}
