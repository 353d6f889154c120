/* Where a backup reads the data. These functions throw ProjectError, PoolError or DockerError. */

import { posix } from 'node:path'
import type { DataLocations } from '../../data/places.ts'
import { demandCurrent, demandMounted, demandPresent } from '../../data/presence.ts'
import { homeOf, settle } from '../../data/settle.ts'
import { readIndex } from '../../data/standby/layout.ts'
import { demandSameVolumes } from '../../data/witnesses.ts'
import { dataHolderOf, epochOf, type PooledProject } from '../../pooled.ts'
import type { Project } from '../../project.ts'
import { refused } from '../../schedule/placement-change.ts'
import type { BackupHost } from '../backup-host.ts'

/** Returns the places of the items that this host runs the project on, which must all be there and current. */
export async function livePlacesOf(
  host: BackupHost,
  project: Project,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<DataLocations> {
  const { name } = project
  const marks = await host.marks.alone(name, () => settle(host, project, signal))
  const places = { ...marks.used?.places, ...homeOf(project, host.node)?.places }
  const saved = Object.entries(places).filter(([key]) => keys.includes(key))
  await demandSameVolumes(host, project, Object.fromEntries(saved), marks, signal)
  for (const [key, place] of saved) {
    demandCurrent(host, name, place, marks)
    if ('path' in place) demandMounted(host, name, place.path, marks)
    await demandPresent(host, project, { key, scope: 'local' }, place, marks, signal)
  }
  return places
}

/** Gives `read` the places of the items in a snapshot that has all writes so far, and keeps that snapshot meanwhile. */
export async function withSnapshotPlaces(
  host: BackupHost,
  project: PooledProject,
  signal: AbortSignal,
  read: (places: DataLocations) => Promise<void>,
): Promise<void> {
  const { pool, receiver } = host.standbys().keeperOf(project)
  const snapshot = await (dataHolderOf(project) === host.node
    ? pool.alone(signal, () =>
        pool.activate(project, signal).then(() => pool.present(project, epochOf(project), signal)),
      )
    : receiver.pull(project, false, signal))
  pool.backedUp = snapshot
  try {
    const index = Object.entries(await readIndex(pool, `snapshots/${snapshot}`, signal))
    await read(
      Object.fromEntries(
        index.map(([key, path]) => [key, { path: posix.join(pool.files.path, 'snapshots', snapshot, path) }]),
      ),
    )
    if (!(await pool.alone(signal, () => pool.find(snapshot))))
      throw refused(`${host.node} had to delete the snapshot while it was read; make room on its disk`)
  } finally {
    pool.backedUp = null
  }
}
