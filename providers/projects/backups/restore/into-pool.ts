/* The restore of a backup for a project with a standby. The data become a snapshot, from which the next epoch begins. */

import { posix } from 'node:path'
import type { MoveProgress } from '../../data/move/steps.ts'
import type { DataLocations } from '../../data/places.ts'
import { copyAll, createStaging, STAGING } from '../../data/standby/conversion.ts'
import { pathInPool, readIndex, writeIndex } from '../../data/standby/layout.ts'
import { offering, type PoolMoveAttempt } from '../../data/standby/switch-target.ts'
import { epochOf, isPooled } from '../../pooled.ts'
import type { DataPlace } from '../../project.ts'
import { type BackupItem, outermost } from '../manifest.ts'

/** Names the items that the staged data lack, because the backup has excluded them. */
const EXCLUDED_FILE = `${STAGING}/excluded.json`

/** Copies the restored data into the pool, beside the data that are in use. @throws ProjectError, PoolError, DockerError */
export async function stageInPool(
  attempt: PoolMoveAttempt,
  items: readonly BackupItem[],
  written: DataLocations,
): Promise<void> {
  const {
    keeper: { pool },
    signal,
  } = attempt
  const copies = outermost(items).map(({ key, path }) => ({
    key,
    place: written[key] as DataPlace,
    path: posix.join(STAGING, path),
  }))
  await pool.alone(signal, async () => {
    if (pool.live.includes(0)) await pool.files.deleteLive(0, signal)
    await createStaging(pool, copies, signal)
  })
  await copyAll(attempt, copies, { direction: 'in', isFinal: true })
  const excluded = outermost(items).flatMap(({ key, isExcluded }) => (isExcluded ? key : []))
  await pool.files.writeText(EXCLUDED_FILE, JSON.stringify(excluded), signal)
  await writeIndex(pool, STAGING, Object.fromEntries(items.map(({ key, path }) => [key, path])), signal)
}

/** Keeps the present as a snapshot, and offers the staged data. Excluded items keep what this host has of them. @throws as `stageInPool` */
export function offerStaged(attempt: PoolMoveAttempt, text: string): Promise<MoveProgress> {
  const {
    keeper: { pool },
    project,
    move,
    signal,
  } = attempt
  return pool.alone(signal, async () => {
    await pool.requireNoWriter(signal)
    const isHolder = isPooled(project) && move.from === move.to && pool.live.includes(epochOf(project))
    const last = isHolder ? await pool.preserve(project, 'replaced', project.current ?? 0, signal) : null
    const present = last ?? pool.bestCopy(project)?.name
    const index = present === undefined ? {} : await readIndex(pool, `snapshots/${present}`, signal)
    const excluded: readonly string[] = JSON.parse((await pool.files.readText(EXCLUDED_FILE, signal)) ?? '[]')
    const copies = Object.entries(index)
      .filter(([key]) => excluded.includes(key))
      .map(([key, path]) => ({
        key,
        place: { path: posix.join(pool.files.path, `snapshots/${present}`, path) },
        path: posix.join(STAGING, pathInPool(key)),
      }))
    await copyAll(attempt, copies, { direction: 'in', isFinal: true })
    const elsewhere =
      move.from === move.to ? '' : `, and ${move.from} keeps the replaced data as a snapshot of unsent writes`
    const replaced = last === null ? elsewhere : `, and the replaced data are the snapshot ${last}`
    return offering(attempt, text + replaced, await pool.present(project, 0, signal), last)
  })
}
