/* Brings entries back from the trash. Nothing is overwritten, and no project begins to use the data by itself. */

import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { COMPOSE_LABELS } from '../../../docker/labels/compose-labels.ts'
import { ProjectError, refused } from '../../model/errors.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { byAge, historyIn, type PoolSnapshot, snapshotName, snapshotsIn } from '../../model/snapshots.ts'
import type { HostTrash, PoolHost } from '../host/data-host.ts'
import type { ProjectMarks, UsedMark } from '../marks/marks.ts'
import type { AccountPlace } from '../place-text.ts'
import { placeText } from '../place-text.ts'
import type { DataLocations } from '../places.ts'
import { ProjectPool } from '../standby/project-pool.ts'
import type { Standbys } from '../standby/standbys.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { aloneWith, readTrash, requireTrash, type TrashEntry } from '../trash/entries.ts'
import { requireUnmounted } from '../trash/erasure.ts'
import { ownPathOf } from '../trash/places.ts'

/** Where the data of a trash entry are after they were recovered. */
export interface Recovered {
  readonly place: AccountPlace
  /** The folder of the host in which root can read the recovered files. */
  readonly path: string
  /** Whether the project is removed and its next deploy will find and use the recovered data. */
  readonly isAdoptable: boolean
}

/** Label of a volume that was created for a recovery. Its value is the trash entry's id, so that the recovery can resume after a crash. */
const RECOVERED_LABEL = 'io.constellation.recovered'

/** Recovers a project's deleted data from the trash. @throws ProjectError `PRJ_NOT_FOUND`, `PRJ_REFUSED`; PoolError, ResticError, DockerError */
export function recoverEntry(
  host: PoolHost,
  { keepers }: Pick<Standbys, 'keepers'>,
  { project, id }: Pick<TrashEntry, 'project' | 'id'>,
  signal: AbortSignal,
): Promise<Recovered> {
  return aloneWith(host, id, async () => {
    const trash = await requireTrash(host, signal)
    const entry = (await readTrash(host, project, signal)).entries.find((each) => each.id === id)
    if (entry === undefined) throw new ProjectError('PRJ_NOT_FOUND', `${id} has left the trash meanwhile`)
    const { group, from } = entry
    const record = host.records?.projects.values.get(group)
    if (record?.wanted === 'removed-with-data')
      throw refused(
        `the data of "${project}" are still being deleted; wait for that, or end it with \`sudo constellation projects remove ${project}\``,
      )
    await requireUnmounted(host, entry, signal)
    if (group !== project)
      await trash.helper().run('noteGroupInTrash', [host.dataDir(), project, group], signal)
    const kept = keepers.get(group)?.pool
    const recovered = !('pool' in from)
      ? await host.marks.alone(group, () => recoverPlace(host, trash, { ...entry, from }, record, signal))
      : from.snapshot === undefined
        ? await recoverPool(host, id, from.pool, record, signal)
        : await recoverSnapshot(
            kept?.name === from.pool ? kept : new ProjectPool(from.pool, host),
            entry,
            signal,
          )
    if ('pool' in from) await trash.helper().run('forgetInTrash', [host.dataDir(), entry], signal)
    await trash.ages.remove(id)
    host.log.info({ project, id, place: recovered.place }, 'an entry of the trash was recovered')
    return recovered
  })
}

/**
 * Tells in which role data from the trash may return under their former name, if that is free: as `current` data that a deploy continues with,
 * or as `stale` data that the marker files list as outdated. Null if a project could wrongly take them for its current data under that name.
 */
export function roleUnderName(
  { from, wasLive, keys, used: then }: Pick<TrashEntry, 'from' | 'wasLive' | 'keys' | 'used'>,
  record: Pick<Project, 'wanted'> | undefined,
  { used, kept, left }: Pick<ProjectMarks, 'used' | 'kept' | 'left'>,
): 'current' | 'stale' | null {
  const isListed = ({ places }: { readonly places: DataLocations }): boolean =>
    Object.values(places).some((place) => isDeepStrictEqual(place, from))
  if (!wasLive) return kept.some(isListed) ? 'stale' : null
  const hasSuccessor = keys.some(
    (key) => used?.places[key] && !isDeepStrictEqual(used.places[key], then?.places[key] ?? from),
  )
  return isRemoved(record) && !hasSuccessor && !left.some(isListed) ? 'current' : null
}

/**
 * Returns a name for a btrfs snapshot that is recovered from the trash; null if the snapshot retention would delete it at once. A
 * periodic snapshot is renamed to the kind that is taken before a restore, because the retention keeps the last ten of that kind.
 */
export function recoveredSnapshotName(
  snapshot: PoolSnapshot,
  others: readonly PoolSnapshot[],
  nowMs: number,
): string | null {
  if (snapshot.kind === 'unsent' && !others.some(({ name }) => name === snapshot.name)) return snapshot.name
  for (const kind of snapshot.kind === 'deploy'
    ? (['deploy', 'replaced'] as const)
    : (['replaced'] as const)) {
    const next = { ...snapshot, kind, name: snapshotName({ ...snapshot, kind }) }
    if (others.some(({ name }) => name === next.name)) continue
    // The retention briefly keeps the newest snapshot of any kind. Add a dummy as the newest, to see whether the recovered one is kept for its own sake.
    const later = { ...next, kind: 'copy' as const }
    const all = [...others, next, later].sort(byAge)
    if (historyIn(all, nowMs).includes(next)) return next.name
  }
  return null
}

async function recoverPlace(
  host: PoolHost,
  trash: HostTrash,
  entry: TrashEntry & { readonly from: DataPlace },
  record: Project | undefined,
  signal: AbortSignal,
): Promise<Recovered> {
  const { id, group, from, keys, at } = entry
  const marks = await host.marks.read(group, signal)
  const role = (await isFree(host, from, id, signal)) ? roleUnderName(entry, record, marks) : null
  const place = role === null ? besideOf(host, entry) : from
  const taken = (): Error =>
    refused(`${placeText(place)} exists on ${host.node}, and is not overwritten; put it aside, and try again`)
  if (role === null && !(await isFree(host, place, id, signal))) throw taken()
  // The marker files are written before the data leave the trash, so that `projects data` lists the data at every moment.
  const places = Object.fromEntries(keys.map((key) => [key, place]))
  if (role === null)
    await host.marks.write(group, `kept-t${id}`, { id: `t${id}`, at, places, names: {} }, signal)
  if (role === 'current') await host.marks.write(group, 'used', usedAgain(entry, places, marks.used), signal)
  const labels = {
    ...(role === null ? { [COMPOSE_LABELS.project]: group } : entry.labels),
    [RECOVERED_LABEL]: id,
  }
  if ('volume' in place) await host.storage.create(place, labels, signal)
  await syncDisks(signal)
  const path = 'path' in place ? place.path : (await host.storage.volume(place.volume, signal))?.Mountpoint
  if (
    path === undefined ||
    !(await trash.helper().run('takeFromTrash', [host.dataDir(), entry, path], signal))
  )
    throw taken()
  return { place, path, isAdoptable: role === 'current' }
}

/** Recovers a btrfs pool from the trash under a new name: the old name may be in use again, or be listed in the project's record for deletion. */
async function recoverPool(
  { pools }: PoolHost,
  id: string,
  former: string,
  record: Project | undefined,
  signal: AbortSignal,
): Promise<Recovered> {
  const taken = [
    ...(await pools.list(signal)),
    record?.standby?.pool,
    ...(record?.retiredPools ?? []).map(({ pool }) => pool),
  ]
  // A recovered btrfs pool gets the same new name on every host, so that a deploy picks the newest copy by its generation number (epoch) and not by date.
  let pool = `${former}r`
  while (taken.includes(pool)) pool += 'r'
  await pools.takeFromTrash(id, pool, signal)
  return { place: { pool }, path: pools.get(pool).path, isAdoptable: isRemoved(record) }
}

function recoverSnapshot(pool: ProjectPool, entry: TrashEntry, signal: AbortSignal): Promise<Recovered> {
  const { id, from, path } = entry
  return pool.alone(signal, async () => {
    const [former] = snapshotsIn('pool' in from ? [from.snapshot ?? ''] : [])
    const snapshot = former && recoveredSnapshotName(former, pool.snapshots, pool.host.now().wallMs)
    if (!snapshot)
      throw refused(
        `${id} stays in the trash, since the pool has that snapshot again, or would thin it at once; copy its files from ${JSON.stringify(path)} on ${pool.host.node}`,
      )
    await pool.renameSnapshot(posix.basename(path), snapshot, signal)
    const place = { pool: pool.name, snapshot }
    return { place, path: posix.join(posix.dirname(path), snapshot), isAdoptable: false }
  })
}

async function isFree(
  { storage }: PoolHost,
  place: DataPlace,
  id: string,
  signal: AbortSignal,
): Promise<boolean> {
  if ('path' in place) return !(await storage.has(place, signal))
  const volume = await storage.volume(place.volume, signal)
  return volume === null || volume.Labels?.[RECOVERED_LABEL] === id
}

/** Chooses a new volume name or path for data from the trash. A folder of the agent gets a new parent, as the old one may hold current data now. */
function besideOf(host: PoolHost, { id, group, from }: TrashEntry & { readonly from: DataPlace }): DataPlace {
  if ('volume' in from) return { volume: `${from.volume}_recovered_${id}` }
  const below = ownPathOf(host, group, from.path)?.split('/').slice(1)
  if (below === undefined) return { path: `${from.path}.recovered-${id}` }
  return { path: posix.join(host.dataDir(), `${group}.recovered-${id}`, ...below) }
}

/** Returns the contents of the `used` marker file by which a later deploy finds the data that were recovered from the trash. */
function usedAgain({ at, used: then }: TrashEntry, places: DataLocations, now: UsedMark | null): UsedMark {
  const own = Object.keys(then?.places ?? {}).length > 0 ? then?.places : places
  return {
    ...{ at, versionAt: '', foreign: [], ...then, ...now },
    places: { ...now?.places, ...own },
    names: { ...now?.names, ...then?.names },
  }
}

function isRemoved(record: Pick<Project, 'wanted'> | undefined): boolean {
  return record === undefined || record.wanted === 'removed'
}
