/*
 * The trash of a host. Users' data are never deleted at once: they are renamed into the trash, and erased seven days later. ADR 83
 * explains the design.
 *
 * - This file has the entries. Each has a note on the disk, so it needs no record, and belongs to the name of its project.
 * - `places.ts` puts volumes and folders in, and `pools.ts` pools and their snapshots. No other code deletes users' data, and
 *   `scripts/lint/deletions.ts` lists what deletes anything else.
 * - `account/trash-recovery.ts` brings an entry back, `erasure.ts` deletes it for good, and `host/trash-ages.ts` says when.
 * - `account/trash-listing.ts` describes the entries for the account of a project.
 *
 * Nothing in the trash has a name that a survey, a mark or Docker knows, so no deploy adopts it and no prune deletes it.
 */

import { randomBytes } from 'node:crypto'
import { posix } from 'node:path'
import { TRASH_FOLDER, type TrashNote } from '../../../host-files/trash-note.ts'
import { refused } from '../../model/errors.ts'
import type { DataHost, HostTrash } from '../host/data-host.ts'
import type { UsedMark } from '../marks/marks.ts'
import type { AccountPlace } from '../place-text.ts'

/** A volume, folder, btrfs pool or snapshot in a host's trash, as described by the note file that is stored for it. */
export interface TrashEntry extends TrashNote {
  /** The name of the project to which the trashed data belonged, or that of its service group if the project is split across hosts. */
  readonly group: string
  /** When the data were put into the trash, for display only. ISO 8601. */
  readonly at: string
  readonly from: AccountPlace
  /** The keys of the volumes and folders in this trash entry. For a btrfs pool or a snapshot, the first element is the word `pool`. */
  readonly keys: readonly string[]
  /** Whether this trash entry held the project's current data when the project was removed. */
  readonly wasLive: boolean
  /** Set if the trashed data were in use: the entries of the `used` marker file that let a deploy find them again after their recovery from the trash. */
  readonly used?: UsedMark
  /** The Docker labels of a trashed volume, which it gets back when it is recovered from the trash. */
  readonly labels?: Readonly<Record<string, string>>
}

/** The contents of a host's trash. */
export interface TrashContents {
  readonly entries: readonly TrashEntry[]
  /** The trash entries that a crash has left incomplete: only their description file remains, and perhaps some files that were being erased. */
  readonly remains: readonly TrashEntry[]
  /** The names of the projects or service groups whose data were recovered from the trash. The cluster's state may no longer list them. */
  readonly groups: readonly string[]
}

/** The reason shown to the user when a host keeps data that it was asked to delete, because it has no trash (`trashOn` returns null). */
export const NO_TRASH = 'its host has no trash, which needs Docker and an agent outside of a container'

/** Returns a host's trash for deleted project data; null if the host cannot rename data, and so has no trash. @throws DockerError */
export async function trashOn({ trash }: DataHost, signal: AbortSignal): Promise<HostTrash | null> {
  return trash !== undefined && (await trash.helper().isAvailable(signal)) ? trash : null
}

/** Returns a host's trash for deleted project data. @throws ProjectError `PRJ_REFUSED` if the host has none */
export async function requireTrash(host: DataHost, signal: AbortSignal): Promise<HostTrash> {
  const trash = await trashOn(host, signal)
  if (trash === null) throw refused(`that stays on ${host.node}, since ${NO_TRASH}`)
  return trash
}

/** Creates the description of a new trash entry for data that are about to be trashed, and starts counting the time until it expires. */
export async function beginEntry(
  { ages, projectOf }: HostTrash,
  fields: Omit<TrashEntry, 'id' | 'project' | 'path' | 'at'>,
): Promise<Omit<TrashEntry, 'path'>> {
  const id = randomBytes(5).toString('hex')
  await ages.add([id])
  return { id, project: projectOf(fields.group), at: new Date().toISOString(), ...fields }
}

/** Lists a project's trash entries, or all with null. No helper container starts if the trash was never used. @throws DockerError, ResticError */
export async function readTrash(
  host: DataHost,
  project: string | null,
  signal: AbortSignal,
): Promise<TrashContents> {
  const dataDir = host.dataDir()
  const trash = await trashOn(host, signal)
  const folder = posix.join(dataDir, TRASH_FOLDER, project ?? '')
  if (trash === null || !(await host.storage.has({ path: folder }, signal)))
    return { entries: [], remains: [], groups: [] }
  const { notes, groups } = await trash.helper().run('listTrash', [dataDir, project], signal)
  await trash.ages.add(notes.map(({ note }) => note.id))
  const where = (isThere: boolean): TrashEntry[] =>
    notes.flatMap((each) => (each.isThere === isThere ? (each.note as TrashEntry) : []))
  return { entries: where(true), remains: where(false), groups }
}

/** Runs `work` under a lock, so that nothing else recovers or erases the trash entry `id` meanwhile. */
export function aloneWith<T>({ marks }: DataHost, id: string, work: () => Promise<T>): Promise<T> {
  return marks.alone(`${TRASH_FOLDER}/${id}`, work)
}
