/* Chooses the folder in which plain Compose goes on. Nothing here changes anything. All functions throw ProjectError or DockerError. */

import { posix } from 'node:path'
import { abridged } from '../../../../runtime/text.ts'
import { ComposeError } from '../../../compose/errors.ts'
import { COMPOSE_LABELS } from '../../../docker/labels/compose-labels.ts'
import { splitKey } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import { projectOf } from '../../model/groups.ts'
import { LABELS } from '../../model/labels.ts'
import type { Project } from '../../model/project.ts'
import type { NewFiles } from '../../model/release.ts'
import type { Bundle } from '../../model/version.ts'
import { isSystemPath, pathBelow } from '../../spec/mounts.ts'
import type { DataHost } from '../host/data-host.ts'
import { type DataLocations, withoutEnd } from '../places.ts'
import type { Storage } from '../storage/storage.ts'
import { compareFolder, type FolderComparison, pathInFolder, readerOf } from './compose-folder.ts'
import { readerAt } from './folder-writes.ts'
import { nearestExisting, readHostFile } from './host-files.ts'

/** The facts from which a host chooses the folder in which a project goes on under plain Compose, once the cluster has released it. */
export interface FolderQuestion {
  /** The project's record; for a split project, that of its main service group. */
  readonly project: Project
  readonly bundle: Bundle
  /** Where the project has its data on this host. */
  readonly places: DataLocations
  /** The folders beside a Compose file in which the project has or had data on this host. */
  readonly adopted: DataLocations
  readonly records: readonly Project[]
  /** The folder that the user has passed to `projects release`, if any. */
  readonly given: string | undefined
  /** The current directory of the user who releases the project, if that user is on this host. */
  readonly cwd: string | undefined
}

export interface FolderChoice {
  readonly folder: string
  readonly comparison: FolderComparison
  readonly files?: NewFiles
}

/** The data item key of a bind mount of `.`, the project's whole folder. */
const WHOLE_FOLDER = 'folder:.'

/** Picks the folder in which plain Compose will run a released project: the user's choice, else a known folder with its Compose file, else a new one. */
export async function chooseFolder(
  host: DataHost,
  question: FolderQuestion,
  signal: AbortSignal,
): Promise<FolderChoice> {
  const { project, bundle, adopted, given, cwd } = question
  const composeFile = (folder: string) => ({
    path: posix.join(folder, posix.basename(bundle.composeFiles[0] ?? '')),
  })
  const ofData = Object.entries(adopted).flatMap(([key, place]) =>
    'path' in place ? (withoutEnd(place.path, splitKey(key).rest.replace(/^\.$/, '')) ?? []) : [],
  )
  const known = [project.folders?.[host.node] ?? [], ofData].flat()
  const own = ownFolderOf(host, question)
  for (const folder of new Set(given === undefined ? [...known, ...(cwd ? [cwd] : []), own] : [given])) {
    const isGuess = folder === cwd && given === undefined && !known.includes(folder)
    const other = await otherProjectIn(host, question, folder, signal)
    if (other !== null && (folder === given || folder === own))
      throw refused(
        `"${folder}" on ${host.node} is the folder of the project "${other}"; name an empty folder`,
      )
    if (other !== null || !(await host.storage.has(composeFile(folder), signal))) continue
    if (!isGuess) return withFiles(host, question, folder, signal)
    const choice = await withFiles(host, question, folder, signal).catch(() => null)
    if (choice?.comparison.name === project.name || choice?.comparison.changed.length === 0) return choice
  }
  // If the Compose file was deleted but the project's data still lie in its folder, that folder is chosen, so that the data need not move.
  const withData = ofData.find((folder) =>
    Object.values(question.places).some((place) => 'path' in place && pathBelow(folder, place.path) !== null),
  )
  const folder = given ?? withData ?? own
  return withoutFiles(host, question, folder, { mayBeFilled: [...known, own].includes(folder), own }, signal)
}

async function withFiles(
  { storage, node }: DataHost,
  { project: { name, current }, bundle }: FolderQuestion,
  folder: string,
  signal: AbortSignal,
): Promise<FolderChoice> {
  const way = `name an empty folder, which then gets the files of version ${current}: sudo constellation projects release ${name} FOLDER`
  const comparison = await compareFolder(name, bundle, folder, readerAt(storage, folder, signal)).catch(
    (error) => {
      if (!(error instanceof ComposeError)) throw error
      throw refused(
        `the files in "${folder}" on ${node} cannot be read (${error.discreet}). Correct them, or ${way}`,
      )
    },
  )
  if (comparison.lostMounts.length > 0)
    throw refused(
      `the files in "${folder}" on ${node} differ from version ${current} in ${abridged(comparison.lostMounts, 3)}, so plain Compose could start without data. Deploy those files first, or ${way}`,
    )
  return { folder, comparison }
}

async function withoutFiles(
  { storage, node, dataDir }: DataHost,
  { project: { name }, bundle, places }: FolderQuestion,
  folder: string,
  { mayBeFilled, own }: { readonly mayBeFilled: boolean; readonly own: string },
  signal: AbortSignal,
): Promise<FolderChoice> {
  const refuse = (why: string) =>
    refused(`"${folder}" on ${node} ${why}; name the project's folder, or an empty one`)
  const content = await storage.look(folder, signal)
  if (content === 'file') throw refuse('is a file')
  if (content === 'filled' && !mayBeFilled)
    throw refuse(`is not empty, and has no ${posix.basename(bundle.composeFiles[0] ?? '')}`)
  const isInData = Object.entries(places).some(
    ([key, place]) => 'path' in place && key !== WHOLE_FOLDER && pathBelow(place.path, folder) !== null,
  )
  if (isInData || (folder !== own && pathBelow(dataDir(), folder) !== null))
    throw refuse('lies among the data of projects')
  if (isSystemPath(folder)) throw refuse('is a part of the system')
  const isBare = content !== 'filled'
  const existing = await existingFiles(storage, bundle, folder, isBare, signal)
  const { uid = 0, gid = 0 } =
    (await readHostFile(storage, await nearestExisting(storage, folder, signal), signal)) ?? {}
  const isPrivate = (isBare || folder === own) && !(WHOLE_FOLDER in places)
  const [ofVersion, ofFolder] = [readerOf(bundle), readerAt(storage, folder, signal)]
  const kept = existing.map((path) => pathInFolder(bundle, path))
  const read = async (path: string) =>
    kept.includes(path) ? ofFolder(path) : ((await ofVersion(path)) ?? (isBare ? null : ofFolder(path)))
  const comparison = await compareFolder(name, bundle, folder, read)
  if (comparison.lostMounts.length > 0) throw refuse(`would use a different ${comparison.changed.join(', ')}`)
  return { folder, comparison, files: { uid, gid, isPrivate, existing } }
}

async function existingFiles(
  storage: Storage,
  bundle: Bundle,
  folder: string,
  isBare: boolean,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const onHost = (path: string): string => posix.resolve(folder, pathInFolder(bundle, path))
  const paths = bundle.files
    .map(({ path }) => path)
    .filter((path) => !isBare || pathBelow(folder, onHost(path)) === null)
  const found = await storage.existing(paths.map(onHost), signal)
  return paths.filter((path) => found.has(onHost(path)))
}

/** Returns the folder in `projects.data_dir` for a project handed to plain Compose. It is nested if need be, so that `../` files stay its own. */
function ownFolderOf({ dataDir }: DataHost, { project: { name }, bundle }: FolderQuestion): string {
  const inBundle = posix.dirname(bundle.composeFiles[0] ?? '')
  return posix.join(dataDir(), inBundle === '.' ? name : `${name}.compose`, inBundle)
}

/** Returns the name of another project that is run from a folder, by the cluster or by plain Compose; null if there is none. */
async function otherProjectIn(
  { storage, node }: DataHost,
  { project, records }: FolderQuestion,
  folder: string,
  signal: AbortSignal,
): Promise<string | null> {
  const filters = { label: [`${COMPOSE_LABELS.folder}=${folder}`] }
  const containers = await storage.listContainers({ all: true, filters }, signal)
  const names = [
    ...records.filter(({ folders }) => folders?.[node] === folder).map(projectOf),
    ...containers.flatMap(({ Labels }) =>
      LABELS.project in Labels ? [] : (Labels[COMPOSE_LABELS.project] ?? []),
    ),
  ]
  return names.find((name) => name !== project.name) ?? null
}
