/*
 * The restore of a snapshot keeps the version, which may mount items that came into the pool after that snapshot. Their data may be far
 * older, as those of a volume that was disposable. So they stay as they were before the restore, like the items that a backup lacks.
 */

import { posix } from 'node:path'
import { compareText } from '../../../../runtime/text.ts'
import type { PooledProject } from '../../model/pooled.ts'
import { versionOf } from '../../model/record.ts'
import { pathBelow } from '../../spec/mounts.ts'
import { originsOf } from '../origins.ts'
import { historyIn } from './layout.ts'
import { type PoolIndex, readIndex, writeIndex } from './pool-index.ts'
import type { ProjectPool } from './project-pool.ts'

/**
 * Copies the items of the current version that the active subvolume lacks from the snapshots of the replaced data. Call it within
 * `ProjectPool.alone`. @throws PoolError
 */
export async function keepLaterItems(
  pool: ProjectPool,
  project: PooledProject,
  signal: AbortSignal,
): Promise<void> {
  const items = versionOf(project, project.current)?.shape.data.filter(({ scope }) => scope === 'local') ?? []
  // A stopped project may have been moved or restored again since.
  for (const { last } of project.standby.epochs.toReversed()) {
    if (pool.find(last)?.kind !== 'replaced') continue
    const index = await readIndex(pool, 'live', signal)
    const origins = originsOf(items, await historyIn(pool, project, index, signal))
    const lacking = items.filter(({ key }) => origins.get(key)?.kind === 'new')
    if (lacking.length === 0) return
    const subvolume = `snapshots/${last}`
    const wanted = Object.entries(await readIndex(pool, subvolume, signal)).filter(
      ([key, path]) => lacking.some((item) => item.key === key) && !overlaps(index, path),
    )
    // The user may have restored the snapshot just because an item was missing.
    const existing = await pool.files.existing(
      wanted.map(([, path]) => `${subvolume}/${path}`),
      signal,
    )
    const kept = Object.fromEntries(wanted.filter(([, path]) => existing.includes(`${subvolume}/${path}`)))
    // A folder goes before the folders within it, which its copy would otherwise delete.
    const paths = [...new Set(Object.values(kept))].sort(compareText)
    for (const path of paths) {
      const place = { path: posix.join(pool.files.path, subvolume, path) }
      await pool.files.copy({ direction: 'in', place, path: `live/${path}`, isFinal: true }, signal)
    }
    if (paths.length > 0) await writeIndex(pool, 'live', { ...index, ...kept }, signal)
  }
}

/** Tells whether a copy to this path would change restored data. */
function overlaps(index: PoolIndex, path: string): boolean {
  return Object.values(index).some(
    (other) => pathBelow(other, path) !== null || pathBelow(path, other) !== null,
  )
}
