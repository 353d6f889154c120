import { posix } from 'node:path'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { compareText, sizeText } from '../../../../runtime/text.ts'
import { PoolError } from '../../../pools/errors.ts'
import type { CopyRequest } from '../../../pools/pool.ts'
import { itemText } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import { epochOf } from '../../model/pooled.ts'
import type { DataPlace } from '../../model/project.ts'
import { poolOutcome, requireMovablePlaces } from '../checks/immovable.ts'
import { demandMounted } from '../checks/presence.ts'
import type { CopyMark } from '../marks/marks.ts'
import { demandRest, listMovedItems } from '../move/parts.ts'
import { demandRoom } from '../move/room.ts'
import { planArrival } from '../names/arrival.ts'
import { buildLeftMark } from '../names/departure.ts'
import { placesAfter, stagedPlaces } from '../names/planning.ts'
import { placeText } from '../place-text.ts'
import {
  type DataLocations,
  groupsOf,
  leftBehindText,
  placeList,
  usualPlace,
  volumeLabels,
} from '../places.ts'
import { livePlaceOf, noteLastPass, noteSources } from '../settle/proofs.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { readIndex, writeIndex } from '../storage/pool-index.ts'
import type { MoveSteps } from '../transfer/steps.ts'
import { requirePoolUnused } from '../usage/users.ts'
import { offerEpoch, type PoolMoveAttempt, progressOf } from './attempt.ts'
import { pathInPool, requireMovablePool } from './layout.ts'
import type { ProjectPool } from './project-pool.ts'

/* Copies a project's data into its pool or out of it: first while the project runs, and then what has changed once it has stopped. */

interface ItemCopy extends Pick<CopyRequest, 'place' | 'path'> {
  readonly key: string
}

/** The btrfs subvolume in which data are prepared before a project first runs on them. Live subvolumes are numbered by epoch, and this one has 0. */
export const STAGING = 'live-0'

/** Returns the steps that copy a project's volumes and folders into its btrfs pool. The originals stay, and are marked as stale. */
export function convertIntoPool(attempt: PoolMoveAttempt): MoveSteps {
  const { keeper, project, move, signal } = attempt
  const { pool } = keeper
  const { host } = pool
  const pass = async (isFinal: boolean): Promise<DataLocations> => {
    const parts = await listMovedItems(host, project, move, signal)
    await demandRest(host, project.name, parts, !isFinal, signal)
    const copies = parts
      .filter(({ within }) => within === null)
      .map(({ key, place }) => ({ key, place, path: posix.join(STAGING, pathInPool(key)) }))
    // To shorten the downtime, mounts within the data are looked for only before the project stops. A later mount reaches no running container.
    if (!isFinal) await requireMovablePlaces(host, placeList(copies), poolOutcome, signal)
    if (isFinal) noteLastPass(host, project.name, move)
    else await noteSources(host, project.name, move, placeList(copies), signal)
    await pool.alone(signal, async () => {
      if (pool.newestEpoch > 0) throw refused(`the pool on ${host.node} has newer data already`)
      await createStaging(pool, copies, signal)
    })
    await fillStaging(attempt, copies, isFinal)
    const paths = parts.map(({ key, within }) => [
      key,
      posix.join(pathInPool(within?.key ?? key), within?.subpath ?? ''),
    ])
    await writeIndex(pool, STAGING, Object.fromEntries(paths), signal)
    return Object.fromEntries(copies.map(({ key, place }) => [key, place]))
  }
  return {
    async check() {
      await pass(false)
      // Syncing now leaves little to write for the sync during the downtime.
      await syncDisks(signal)
      return progressOf('checked', 'most of the data are in the pool')
    },
    async copy() {
      const places = await pass(true)
      const snapshot = await pool.alone(signal, () => pool.present(project, 0, signal))
      const at = new Date().toISOString()
      const mark = await buildLeftMark(host, { id: move.id, at, to: move.to, places, isFinal: false }, signal)
      await host.marks.alone(project.name, () =>
        host.marks.write(project.name, `left-${move.id}`, mark, signal),
      )
      await syncDisks(signal)
      return offerEpoch(attempt, leftBehindText(project, host.node, places), snapshot)
    },
  }
}

/** Creates the staging subvolume, and first a btrfs pool with room for the data to copy if there is none. Call it within `ProjectPool.alone`. */
export async function createStaging(
  pool: ProjectPool,
  copies: readonly ItemCopy[],
  signal: AbortSignal,
): Promise<void> {
  const { pools } = pool.host
  if (!pool.exists) await pools.create(pool.name, await pools.measure(placeList(copies), signal), signal)
  await pool.files.createLive(0, null, signal)
}

/** Copies volumes and folders into the staging subvolume. A btrfs pool that holds nothing else is recreated if they need larger tree nodes. */
export async function fillStaging(
  attempt: PoolMoveAttempt,
  copies: readonly ItemCopy[],
  isFinal: boolean,
): Promise<void> {
  const { keeper, signal } = attempt
  const { pool } = keeper
  const { pools } = pool.host
  try {
    await copyAll(attempt, copies, { direction: 'in', isFinal })
  } catch (error) {
    if (!(error instanceof PoolError && error.code === 'POOL_SMALL_NODES')) throw error
    const dataBytes = await pools.measure(placeList(copies), signal)
    await pool.alone(signal, async () => {
      if (pool.newestEpoch > 0 || pool.snapshots.length > 0) throw error
      await pools.delete(pool.name, signal)
      await pools.create(pool.name, dataBytes, signal, true)
      await pool.files.createLive(0, null, signal)
      pool.space = null
    })
    await copyAll(attempt, copies, { direction: 'in', isFinal })
  }
}

/** Returns the steps that copy a btrfs pool's data into new volumes and folders. A marker file lists those, so that a failed move deletes them. */
export function convertOutOfPool(attempt: PoolMoveAttempt): MoveSteps {
  const { keeper, project, move, signal } = attempt
  const { pool } = keeper
  const { marks, storage, dataDir } = pool.host
  const { name } = project
  const mark = async (copy: CopyMark): Promise<void> => {
    await marks.alone(name, async () => {
      if (copy.isEqual)
        await marks.reuse(name, (await marks.read(name, signal)).left, Object.values(copy.places), signal)
      await marks.write(name, `copy-${move.id}`, copy, signal)
    })
    await syncDisks(signal)
  }
  const pass = async (isFinal: boolean): Promise<DataLocations> => {
    await pool.alone(signal, () => pool.activate(project, signal))
    if (isFinal) await pool.requireNoWriter(signal)
    else await requirePoolUnused(pool.host, project, 'take-away', signal)
    await requireMovablePool(pool, project, signal)
    if (isFinal) noteLastPass(pool.host, name, move)
    else await noteSources(pool.host, name, move, [livePlaceOf(pool.files, epochOf(project))], signal)
    const index = Object.entries(await readIndex(pool, 'live', signal))
    // A volume that the pool's index lists under several keys is copied out into a single volume.
    const placeOf = (path: string): DataPlace =>
      usualPlace(name, { key: index.find((each) => each[1] === path)?.[0] ?? '' }, dataDir(), move.id)
    const fresh = Object.fromEntries(index.map(([key, path]) => [key, placeOf(path)]))
    const present = await marks.read(name, signal)
    const earlier = present.copies.find(({ id }) => id === move.id)
    const arrival = {
      id: move.id,
      groups: groupsOf(fresh),
      marks: present,
      live: Object.values(present.shown?.places ?? {}),
    }
    const swaps =
      earlier === undefined ? await planArrival(pool.host, project, arrival, signal) : earlier.swaps
    const places = stagedPlaces(fresh, swaps ?? [])
    const copy = { id: move.id, places, isEqual: false, ...(swaps && { swaps }) }
    const copies = index.map(([key, path]) => ({
      key,
      place: places[key] as DataPlace,
      path: posix.join('live', path),
    }))
    // A copy that was verified against its source is never written again: the move may have reported success, and the project may be about to start on it.
    if (!earlier?.isEqual) {
      if (earlier === undefined) await demandFree(attempt, copies).then(() => mark(copy))
      for (const { key, place } of copies)
        if ('volume' in place) await storage.create(place, volumeLabels(name, key), signal)
      await copyAll(attempt, copies, { direction: 'out', isFinal })
      if (isFinal) await mark({ ...copy, isEqual: true })
    }
    return placesAfter(places, swaps ?? [])
  }
  return {
    check: () => pass(false).then(() => progressOf('checked', 'most of the data are out of the pool')),
    copy: async () => ({ ...progressOf('equal', 'it has no standby any more'), places: await pass(true) }),
  }
}

async function demandFree(
  { keeper: { pool }, project, signal }: PoolMoveAttempt,
  copies: readonly ItemCopy[],
): Promise<void> {
  const { host, files } = pool
  const marks = await host.marks.read(project.name, signal)
  const needs = []
  for (const { place, path } of copies) {
    needs.push({ place, bytes: await host.pools.measure([{ path: posix.join(files.path, path) }], signal) })
    if ('volume' in place) continue
    demandMounted(host, project.name, place.path, marks)
    if (['missing', 'empty'].includes(await host.storage.look(place.path, signal))) continue
    throw refused(
      `${placeText(place)} on ${host.node} is not empty, and is not overwritten. Put it aside there: sudo mv ${shellQuote(place.path)} ${shellQuote(`${place.path}.old`)}`,
    )
  }
  await demandRoom(host, needs, signal)
}

/** Copies volumes and folders into a btrfs pool or out of it, and reports the progress. */
export async function copyAll(
  { keeper, tell, signal }: PoolMoveAttempt,
  copies: readonly ItemCopy[],
  how: Pick<CopyRequest, 'direction' | 'isFinal'>,
): Promise<void> {
  // A folder is copied before the folders within it, because copying it later would delete them.
  for (const { key, place, path } of copies.toSorted((a, b) => compareText(a.path, b.path))) {
    const onProgress = (bytes: number): void =>
      tell(progressOf('copying', `copying ${itemText(key)}: ${sizeText(bytes)} so far`, bytes))
    await keeper.pool.files.copy({ ...how, place, path, onProgress }, signal)
  }
}
