/*
 * Items of a pool whose scope changes. One that stops being disposable or shared is copied into the pool while its services are stopped.
 * One that becomes disposable stays in the pool, so a change back, or the failure of a version, finds the latest data.
 */

import { posix } from 'node:path'
import { refused } from '../../model/errors.ts'
import type { PooledProject } from '../../model/pooled.ts'
import type { DataPlace } from '../../model/project.ts'
import type { DataItem } from '../../model/version.ts'
import { pathBelow } from '../../spec/mounts.ts'
import { canContinue, originsOf } from '../changes/origins.ts'
import { poolOutcome, requireMovablePlaces } from '../checks/immovable.ts'
import { demandRest } from '../move/parts.ts'
import { placeList } from '../places.ts'
import type { WriterReplacement } from '../runner-data.ts'
import { readIndex, writeIndex } from '../storage/pool-index.ts'
import { allUsersOf, refusalFor } from '../usage/users.ts'
import { historyIn, pathInPool } from './layout.ts'
import type { ProjectPool } from './project-pool.ts'

/** A volume or folder that the running version of a project keeps outside the btrfs pool, and the next version inside. */
export interface CarriedItem {
  /** The volume or folder as the running version of the project declares it. */
  readonly item: DataItem
  /** The volume or path that has the data before they are copied into the btrfs pool; undefined if this host has none. */
  readonly place: DataPlace | undefined
}

/** What a project's start on a btrfs pool needs to know about the volumes and folders that are, or were, disposable or shared. */
export interface ScopeChanges {
  /** The project's record as the runner has it, which may be from before a reboot. */
  readonly project: PooledProject
  readonly version: number
  /** The volumes and folders that the starting version declares as disposable or shared. */
  readonly declared?: readonly DataItem[]
  readonly carried?: readonly CarriedItem[]
  readonly replaceWriters?: WriterReplacement | undefined
  readonly signal: AbortSignal
}

/**
 * The file in a btrfs pool that lists the volumes and folders which the user has declared `disposable`, and whose current data are still
 * in the pool. The pool's index cannot tell that, because it also lists the volumes and folders that have left the pool.
 */
export const CONTINUED_FILE = 'continued.json'

/** Reads the keys of the disposable volumes and folders whose data are still in a btrfs pool. @param subvolume such as `live` or `snapshots/NAME` */
export async function readContinued(
  pool: ProjectPool,
  subvolume: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return JSON.parse((await pool.files.readText(posix.join(subvolume, CONTINUED_FILE), signal)) ?? '[]')
}

/** Copies formerly disposable or shared data into the btrfs pool, once. Call it outside `ProjectPool.alone`, so that the pool can grow meanwhile. */
export async function carryIn(pool: ProjectPool, opening: ScopeChanges): Promise<void> {
  const { project, carried = [], replaceWriters = (_, work) => work(), signal } = opening
  const { host, files } = pool
  const done = await readContinued(pool, 'live', signal)
  const due = carried.filter(({ item }) => !done.includes(item.key))
  if (due.length === 0) return
  const index = await readIndex(pool, 'live', signal)
  const pathOf = (key: string): string => index[key] ?? pathInPool(key)
  const copies = due.flatMap(({ item: { key }, place }) =>
    place === undefined || ('path' in place && pathBelow(files.path, place.path) !== null)
      ? []
      : { key, place, path: `live/${pathOf(key)}` },
  )
  await demandRest(host, project.name, copies, true, signal)
  await requireMovablePlaces(host, placeList(copies), poolOutcome, signal)
  const copyAll = async (isFinal: boolean): Promise<void> => {
    for (const { place, path } of copies) await files.copy({ direction: 'in', place, path, isFinal }, signal)
  }
  await copyAll(false)
  const services = due.flatMap(({ item }) => item.services)
  await replaceWriters(services, async () => {
    await requireUnwritten(pool, project.name, copies, signal)
    await copyAll(true)
    await pool.alone(signal, async () => {
      const added = Object.fromEntries(copies.map(({ key }) => [key, pathOf(key)]))
      await writeIndex(pool, 'live', { ...(await readIndex(pool, 'live', signal)), ...added }, signal)
      await writeContinued(pool, [...done, ...due.map(({ item }) => item.key)], signal)
    })
  })
}

/** Returns the disposable volumes and folders whose data stay in the btrfs pool, and saves their keys in the pool. Call it within `ProjectPool.alone`. */
export async function keepContinued(
  pool: ProjectPool,
  { project, version, declared = [], signal }: ScopeChanges,
): Promise<readonly DataItem[]> {
  if (declared.length === 0) return []
  const history = await historyIn(pool, project, await readIndex(pool, 'live', signal), signal)
  const origins = originsOf(declared, history)
  const before = await readContinued(pool, 'live', signal)
  const staying = declared.filter((item) => {
    const { kind, key = '' } = origins.get(item.key) ?? {}
    return canContinue(item) && key in history.places && (kind === 'stored' || before.includes(key))
  })
  // During a rollout, a restart of the old version must not unlist data in `continued.json`, since the new version may just have copied them into the pool.
  const isReplaced = project.rollout?.step === 'updating' && project.rollout.to !== version
  const leaving = isReplaced ? [] : declared.filter((item) => !staying.includes(item))
  const kept = before.filter((key) => !leaving.some((item) => item.key === key))
  const after = [...new Set([...kept, ...staying.map(({ key }) => key)])]
  if (after.join('\n') !== before.join('\n')) await writeContinued(pool, after, signal)
  return staying
}

function writeContinued(pool: ProjectPool, keys: readonly string[], signal: AbortSignal): Promise<void> {
  return pool.files.writeText(`live/${CONTINUED_FILE}`, `${JSON.stringify(keys)}\n`, signal)
}

/**
 * Checks that nobody uses the volumes and folders that are being copied into a btrfs pool. Of the project
 * itself only running containers count, since its record and its stopped containers still name them.
 */
async function requireUnwritten(
  { host }: ProjectPool,
  project: string,
  copies: readonly { readonly place: DataPlace }[],
  signal: AbortSignal,
): Promise<void> {
  const users = await allUsersOf(host, project, placeList(copies), signal)
  const others = users.filter(
    (user) => user.project !== project || (user.kind === 'container' && user.isRunning),
  )
  const why = refusalFor(others, 'take-away', host.node)
  if (why !== null) throw refused(why)
}
