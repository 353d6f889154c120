import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { isDeepStrictEqual } from 'node:util'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { fixedDelayLoop } from '../../../../runtime/loop.ts'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { abridged } from '../../../../runtime/text.ts'
import { ResticError } from '../../../restic/errors.ts'
import type { ResticPart, TransferListener } from '../../../restic/repository.ts'
import { requireMovablePlaces } from '../../data/checks/immovable.ts'
import type { RestoreMark } from '../../data/marks/marks.ts'
import { roomCheckOf } from '../../data/move/room.ts'
import { namesRemark } from '../../data/names/arrival.ts'
import { placeText } from '../../data/place-text.ts'
import { type DataLocations, homeOf, leftBehindText, volumeLabels } from '../../data/places.ts'
import { noteExclusions } from '../../data/settle/notes.ts'
import { type PoolMoveAttempt, progressOf } from '../../data/standby/attempt.ts'
import type { MoveProgress, MoveSteps } from '../../data/transfer/steps.ts'
import { requirePoolUnused, requireUnused } from '../../data/usage/users.ts'
import { ProjectError, refused } from '../../model/errors.ts'
import { groupsOf, projectOf } from '../../model/groups.ts'
import { isPooled, type PooledProject } from '../../model/pooled.ts'
import { divideRange, overlaps, type PublishedRange, sizeOf } from '../../model/ports/ranges.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { copiesOf, versionOf } from '../../model/record.ts'
import type { Version } from '../../model/version.ts'
import { refreshRecipe } from '../../runner/dumps/recipes.ts'
import type { FixedPort } from '../../runner/fitness/ports.ts'
import { repositoryAccessOf } from '../access.ts'
import { noteDamage } from '../damage.ts'
import { dumpFilesOf, imageFilesOf, keptFilesOf, withAllImages } from '../manifest.ts'
import { startTransferMeter } from '../progress.ts'
import type { RestoreAttempt } from './attempt.ts'
import { offerStaged, stageInPool } from './into-pool.ts'
import { planLayout } from './layout.ts'

const ROOM_CHECK_MS = 500
/** The disk space that a backup's verification (a test restore) leaves free for the running projects, since it runs unattended. */
const PROOF_RESERVE_BYTES = 256 * 2 ** 20

/** Returns the steps of a restore. All long work is done in the first, while the project still runs. */
export function restoreSteps(attempt: RestoreAttempt): MoveSteps {
  const { host, backup, signal } = attempt
  return {
    check: () =>
      prepare(attempt).catch(async (error) => {
        const source = { name: backup.repository, address: backup.target.address }
        await noteDamage(host, source, error, signal)
        // Each retry of a restore downloads all data again, which is worthwhile only if restic or Docker was interrupted.
        const isFinal =
          error instanceof ResticError
            ? !['RESTIC_FAILED', 'RESTIC_INCOMPLETE'].includes(error.code)
            : error instanceof ProjectError
        throw isFinal ? refused(error.message) : error
      }),
    copy: () => offer(attempt),
  }
}

async function prepare(attempt: RestoreAttempt): Promise<MoveProgress> {
  const { host, pending, project, move, backup, signal } = attempt
  const checked = progressOf(
    'checked',
    `${host.node} has the ${backup.isOfOtherGroup ? 'version' : 'data'} of the backup`,
    backup.bytes,
  )
  const earlier = await pending.find(move.id, signal)
  if (earlier?.state === 'ready') return checked
  const tell = (text: string): void => attempt.tell(progressOf('copying', text))
  tell(`opening ${backup.target.address}`)
  if (earlier !== undefined) await pending.discard(earlier, signal)
  await host.refresh(signal)
  const access = repositoryAccessOf(host.store, backup.repository, backup.target)
  const stored = await host.readManifest(access, backup.snapshot, signal)
  // Skip the volumes and folders that are now excluded from the standby: an older backup must not bring them into the btrfs pool.
  const items = stored.items.filter(({ key }) => !project.excluded?.some((each) => each.key === key))
  const manifest = backup.isOfOtherGroup ? { ...stored, items: [], dumps: [] } : { ...stored, items }
  const version = versionOf(project, backup.version) as Version
  await requireFreePorts(attempt, version)
  const isProof = version.shape.isolation === 'verification'
  const repository = host.restic.open(access, isProof)
  const { mark, parts, written } = await planLayout(attempt, manifest.items, version.shape)
  await requireNoOtherUser(attempt, mark)
  await requireRoom(attempt, parts, isProof ? PROOF_RESERVE_BYTES : 0)
  for (const [tag, path] of imageFilesOf(withAllImages(manifest))) {
    if (!imageFilesOf(version).has(tag)) continue
    const isHere = (await host.engineImages.inspect(tag, signal)) !== null
    // A test restore reads an image from the backup even if this host has it, because the host of a real restore may lack it.
    if (isHere && !isProof) continue
    const meter = startTransferMeter(`${isHere ? 'reading' : 'loading'} an image`, tell)
    const file = Readable.from(metered(repository.read(backup.snapshot, path, signal), meter), {
      objectMode: false,
    })
    await (isHere ? finished(file.resume()) : host.engineImages.load(file, signal)).catch((error) =>
      Promise.reject(file.errored ?? error),
    )
  }
  await host.images.fetch(version, manifest.bundle.logins, tell, signal)
  await host.runner.admission.require(version, signal, tell)
  await pending.write(mark, signal, async () => {
    const create = async (kind: 'volume' | 'path'): Promise<void> => {
      for (const [key, place] of Object.entries(written))
        if (kind in place) await host.storage.create(place, volumeLabels(project.name, key), signal)
    }
    await create('volume')
    const meter = startTransferMeter(`restoring from ${backup.target.address}`, tell)
    if (parts.length > 0)
      await whileRoomLasts(attempt, parts, (until) =>
        repository.restore(backup.snapshot, parts, (bytes) => meter(bytes, backup.bytes), until),
      )
    // The folders that the backup has left out begin empty.
    await create('path')
    const loadErrors: string[] = []
    for (const [dump, path] of dumpFilesOf(manifest.dumps)) {
      const input = metered(
        repository.read(backup.snapshot, path, signal),
        startTransferMeter(`loading the dump of "${dump.service}"`, tell),
      )
      const load = {
        ...{ project: project.name, version, places: written, input, goesOn: backup.ignoresLoadErrors },
        // Use today's built-in commands to load the database dump, so that a backup made by an earlier release gains from later fixes to them.
        dump: refreshRecipe(dump),
        keptFiles: repository.read(backup.snapshot, keptFilesOf(path), signal),
      }
      const errors = await whileRoomLasts(attempt, parts, (until) =>
        host.runner.loadDump({ ...load, signal: until }),
      )
      if (errors !== null) loadErrors.push(errors)
    }
    if (move.kind !== undefined)
      await stageInPool(poolAttemptOf(attempt), manifest.items, written, manifest.excludes)
    return loadErrors.length > 0 ? { loadErrors } : undefined
  })
  return checked
}

async function offer(attempt: RestoreAttempt): Promise<MoveProgress> {
  const { host, pending, project, move, backup, signal } = attempt
  const mark = await pending.find(move.id, signal)
  if (mark?.state !== 'ready') throw refused(`the restored data have gone from ${host.node}`)
  const former = backup.replaces
    ? `; it replaces ${backup.replaces.text}, which \`constellation projects data ${projectOf(project)}\` lists`
    : ''
  const errors = (mark.loadErrors ?? []).map((each) => `; ${each}`).join('')
  const text = `it has the ${backup.isOfOtherGroup ? 'version' : 'data'} of the backup ${backup.id}${errors}${former}`
  if (backup.hasExclusions) await noteExclusions(host, project, move, signal)
  if (move.kind !== undefined) return offerStaged(poolAttemptOf(attempt), text, host.restic)
  await requireNoOtherUser(attempt, mark)
  const kept: Record<string, DataPlace> = { ...mark.replaced }
  for (const swap of mark.renames ?? [])
    if (!swap.key.startsWith('path:') && (await host.storage.has(swap.name, signal)))
      kept[`${swap.key} kept`] = swap.kept
  for (const swap of mark.swaps)
    if (await host.storage.has({ path: swap.path }, signal)) kept[swap.path] = { path: swap.kept }
  const left = new Map([
    [move.from, homeOf(project, move.from)?.places ?? {}],
    [host.node, kept],
  ])
  const filled = [...left].filter(([, places]) => Object.keys(places).length > 0)
  const remarks = backup.hasExclusions
    ? filled.map(([node, places]) => excludedText(projectOf(project), node, places))
    : filled
        .slice(0, 1)
        .map(([, places]) => leftBehindText(project, filled.map(([node]) => node).join(' and '), places))
  const taken = mark.renames
    ? namesRemark(host, project, mark.places, versionOf(project, backup.version)?.shape)
    : ''
  return { ...progressOf('equal', [text, ...remarks].join('; ') + taken, backup.bytes), places: mark.places }
}

/** Tells the user where the data replaced by a restore are kept. It offers no delete command: they may hold the only copy of files the backup excluded. */
function excludedText(project: string, node: string, places: DataLocations): string {
  const names = Object.entries(places).map(([key, place]) => placeText(place, key))
  return `the old data stay on ${node}, and may hold the only copy of excluded files: ${abridged(names, 5)}; \`constellation projects data ${project}\` lists them`
}

function poolAttemptOf({ host, project, move, tell, signal }: RestoreAttempt): PoolMoveAttempt {
  const pooled = project as PooledProject
  return { keeper: host.standbys().keeperOf(pooled), project: pooled, move, tell, signal }
}

/** Refuses a restore whose published ports are taken. A failed start costs an outage, and adding or removing a service group cannot be undone. */
async function requireFreePorts({ host, project }: RestoreAttempt, version: Version): Promise<void> {
  const groups = groupsOf(projectOf(project), host.store.projects.values.values())
  const taken = await host.runner.whichPortIsTaken(project.name, newPortsOf(version, host.node, groups))
  if (taken !== null) throw refused(`${host.node} could not start it: ${taken}`)
}

/** Refuses to replace data that something else uses, such as another container or a file server, which would lose its writes. */
async function requireNoOtherUser(
  { host, project, move, signal }: RestoreAttempt,
  { places, replaced, swaps, renames = [] }: Omit<RestoreMark, 'state'>,
): Promise<void> {
  if (isPooled(project))
    return move.from === host.node ? requirePoolUnused(host, project, 'replace', signal) : undefined
  const present = Object.entries(homeOf(project, host.node)?.places ?? {})
  const changed = present.flatMap(([key, place]) =>
    key in replaced || !isDeepStrictEqual(places[key], place) ? place : [],
  )
  const swapped = [...swaps.map(({ path }) => ({ path })), ...renames.map(({ name }) => name)]
  const all = [...changed, ...Object.values(replaced), ...swapped]
  await requireUnused(host, project.name, all, 'replace', signal)
  const beside = `To get the files of the backup beside them, use \`sudo constellation projects cp --backup\` or \`restore --as\``
  await requireMovablePlaces(
    host,
    all,
    async ({ kind, point }, place) => {
      if (kind !== 'file-server')
        return `so it is never replaced. Unmount that first: sudo umount ${shellQuote(point)}`
      const content = 'path' in place ? await host.storage.look(place.path, signal) : 'filled'
      // On a file server, a restore may fill only an empty path. One with staged files of this restore was empty before, and is checked again at the swap.
      const isStaged = swaps.some(({ path }) => 'path' in place && path === place.path)
      return isStaged || ['missing', 'empty'].includes(content)
        ? null
        : `so it is never replaced. Move its files aside yourself. ${beside}`
    },
    signal,
  )
}

/** Refuses a restore that lacks disk space. Only the size of the whole backup is known, so it must fit on one of the target disks. */
async function requireRoom(
  { host, backup: { bytes }, signal }: RestoreAttempt,
  parts: readonly ResticPart[],
  reserveBytes: number,
): Promise<void> {
  if (parts.length === 0) return
  const check = await roomCheckOf(host, signal)
  await Promise.any(parts.map(({ place }) => check([{ place, bytes: bytes + reserveBytes }]))).catch(
    ({ errors }) => Promise.reject(errors[0]),
  )
}

/** Aborts `work` before it fills a disk, on which the running project and the Raft log may lie too. */
async function whileRoomLasts<T>(
  { host, signal }: RestoreAttempt,
  parts: readonly ResticPart[],
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const check = await roomCheckOf(host, signal)
  const full = new AbortController()
  const watch = fixedDelayLoop(ROOM_CHECK_MS, {
    step: () => check(parts.map(({ place }) => ({ place, bytes: 0 }))),
    failed: (error) => error instanceof ProjectError && full.abort(error),
  })
  watch.start()
  return work(AbortSignal.any([signal, full.signal]))
    .catch((error) => Promise.reject(full.signal.reason ?? error))
    .finally(() => watch.stop())
}

async function* metered(file: AsyncIterable<Buffer>, onProgress: TransferListener): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const chunk of file) {
    countGarbage(chunk.length)
    bytes += chunk.length
    onProgress(bytes, null)
    yield chunk
  }
}

/**
 * Returns the ports that must be free on a host before a running project is stopped for a restore. The project's present ports on that host are left out.
 * For a project that does not run the list is empty, because its data matter more than its start.
 * @param version the project version in the backup
 * @param groups the records of all service groups of the project
 */
export function newPortsOf(version: Version, node: string, groups: readonly Project[]): readonly FixedPort[] {
  const running = groups.filter(
    ({ wanted, current, move }) =>
      wanted === 'running' && current !== null && !move?.backup?.isSourceWrittenOff,
  )
  if (running.length === 0 || version.shape.isolation) return []
  const present = groups
    .filter((each) => copiesOf(each).some((copy) => copy.node === node))
    .flatMap((each) => publishedIn(versionOf(each, each.current)))
  return publishedIn(version)
    .flatMap((range) => divideRange(range, present))
    .filter((range) => !present.some((own) => overlaps(own, range)))
    .flatMap((range) =>
      Array.from({ length: sizeOf(range) }, (_, at) => ({
        host: range.boundTo ?? '',
        port: range.first + at,
        protocol: range.protocol,
      })),
    )
}

function publishedIn(version: Version | undefined): readonly PublishedRange[] {
  return version?.shape.services.flatMap(({ published = [] }) => published) ?? []
}
