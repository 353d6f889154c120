/*
 * Creates the backups of a project. Begin at `saveProject`. `sources.ts` finds the data to read, `spool.ts` and `version-files.ts` stage
 * the dumps, images and manifest, and `uploads.ts` runs restic for all targets at once.
 */

import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { abridged } from '../../../../runtime/text.ts'
import type { ResticPart, TransferListener } from '../../../restic/repository.ts'
import { isOlder, RESTIC_SINCE } from '../../../restic/version.ts'
import type { TaskOutcome } from '../../../schedules/queue.ts'
import type { RunContext } from '../../../schedules/task-runner.ts'
import { firstKeyOf, historyOf } from '../../data/changes/origins.ts'
import { newerBackupText, noteBackup } from '../../data/checks/backups.ts'
import { noData } from '../../data/errors.ts'
import { type DataLocations, homeOf, pathsOf } from '../../data/places.ts'
import type { HeldWrites, KnownBackup } from '../../model/backups/forgotten.ts'
import type { BackupMethod, BackupPolicy, DatabaseDump, ServerFiles } from '../../model/backups/policy.ts'
import { itemText } from '../../model/data-keys.ts'
import { busy, refused } from '../../model/errors.ts'
import { type Generation, generationOfSnapshot, generationText } from '../../model/generation.ts'
import { addressOf } from '../../model/groups.ts'
import { dataHolderOf, isPooled } from '../../model/pooled.ts'
import type { DataPlace, Home, Project } from '../../model/project.ts'
import { servingVersionOf } from '../../model/record.ts'
import type { Version } from '../../model/version.ts'
import type { Copy } from '../../runner/copy.ts'
import { refreshRecipe, serverScriptsOf } from '../../runner/dumps/recipes.ts'
import { unsealDump } from '../access.ts'
import type { BackupHost } from '../backup-host.ts'
import { fingerprintOf } from '../fingerprint.ts'
import { choicesFor, savedSplitOf } from '../groups.ts'
import { unsavedKeysOf, unsavedText } from '../libraries.ts'
import { dumpFilesOf, keptFilesOf, outermost, type SavedSplit, withAllImages } from '../manifest.ts'
import { startTransferMeter } from '../progress.ts'
import { type BackupSelection, localKeysOf, selectBackupFiles, unmatchedIn } from '../selection.ts'
import { type BackupTask, methodOf } from '../tasks.ts'
import { checkLivePlaces, withSnapshotPlaces } from './sources.ts'
import { BackupSpool } from './spool.ts'
import { type BackupPass, Uploads } from './uploads.ts'
import { spoolImages, spoolManifest } from './version-files.ts'

/** The names of files that reveal a running PostgreSQL, MariaDB or MySQL, MongoDB, or SQLite with a write-ahead log. */
const SIGNS_OF_DATABASES = ['postmaster.pid', 'ibtmp1', 'WiredTiger.lock', '*-shm']

type PassFiles = Pick<BackupPass, 'parts' | 'excludes'>

/** Backs up the project's service groups that `tasks` name, one after the other. Returns the outcome of each task. */
export async function saveProject(
  host: BackupHost,
  records: readonly Project[],
  policy: BackupPolicy,
  tasks: readonly BackupTask[],
  run: RunContext,
): Promise<ReadonlyMap<string, TaskOutcome>> {
  const outcomes: (readonly [string, TaskOutcome])[] = []
  for (const [name, own] of Map.groupBy(tasks, ({ group }) => group ?? policy.name)) {
    const record = records.find((each) => each.name === name) as Project
    const id = outcomes.length === 0 ? run.id : randomBytes(4).toString('hex')
    outcomes.push(...(await new ProjectBackup(host, record, records, policy, { ...run, id }).saveTo(own)))
  }
  return new Map(outcomes)
}

/** One run of a backup of a project or service group on this host. */
class ProjectBackup {
  readonly #host: BackupHost
  readonly #project: Project
  readonly #version: Version
  readonly #policy: BackupPolicy
  readonly #method: BackupMethod
  readonly #choices: Pick<BackupPolicy, 'dumps' | 'excludes'>
  readonly #run: RunContext
  readonly #uploads: Uploads
  readonly #spool: BackupSpool
  readonly #records: readonly Project[]
  readonly #fingerprint: string
  readonly #warnings: string[] = []
  #split: SavedSplit | undefined
  #generation: Generation | null = null
  #held: HeldWrites | null = null

  /** Prepares a backup. @param project must have a current version, and no move or rollout under way, except for a rollout that is waiting */
  constructor(
    host: BackupHost,
    project: Project,
    records: readonly Project[],
    policy: BackupPolicy,
    run: RunContext,
  ) {
    this.#host = host
    this.#project = project
    this.#version = servingVersionOf(project) as Version
    this.#method = methodOf(project, policy)
    this.#records = records
    this.#policy = policy
    const { dumps, excludes } = choicesFor(project, records, policy)
    this.#choices = { dumps: this.#method === 'dump' ? dumps : [], excludes }
    const { items } = selectBackupFiles(this.#version.shape, this.#keys, { dumps: [], excludes })
    this.#fingerprint = fingerprintOf(this.#version, items, this.#choices.dumps)
    this.#run = run
    this.#uploads = new Uploads(host, policy.name, run)
    this.#spool = new BackupSpool(host, run.id)
  }

  /** Writes the backup to the targets of `tasks`. Returns the outcome of each task, and never rejects. */
  saveTo(tasks: readonly BackupTask[]): Promise<ReadonlyMap<string, TaskOutcome>> {
    return this.#uploads.perform(tasks, async () => {
      await using spool = this.#spool
      const platform = await this.#host.engineImages.platform(this.#run.signal)
      this.#split = savedSplitOf(this.#project, this.#records, this.#dataHost, platform)
      await spoolImages(
        this.#host,
        spool,
        withAllImages({ version: this.#version, split: this.#split }),
        this.#run,
      )
      await this.#write()
      const fingerprint = this.#host.knowsFingerprints() ? this.#fingerprint : undefined
      const generation = this.#generation === null ? undefined : generationText(this.#generation)
      const { rollout } = this.#project
      const unsaved = unsavedKeysOf([this.#project], this.#policy.excludes)
      if (unsaved.length > 0) this.#warnings.push(unsavedText(unsaved))
      return {
        version: this.#version.number,
        canary: rollout?.to === this.#version.number ? undefined : rollout?.to,
        method: this.#method,
        generation,
        fingerprint,
        dataKeys: this.#version.shape.data.map(({ key }) => key),
        warnings: this.#warnings,
        ...(this.#held && { held: { ...this.#held, refusal: (newer) => this.#refusalFor(newer) } }),
      }
    })
  }

  /** Explains that a backup has newer data than this host. For a project with a standby, it points to the project's status, which lists the user's choices. */
  #refusalFor(newer: KnownBackup): string {
    return isPooled(this.#project)
      ? `the backup ${newer.id} has newer data than the holder ${this.#dataHost}; \`constellation projects ${addressOf(this.#project)}\` says how to go on`
      : newerBackupText(this.#project, this.#dataHost, newer)
  }

  async #write(): Promise<void> {
    const [host, project, { shape }, { signal, tell }] = [this.#host, this.#project, this.#version, this.#run]
    const selection = selectBackupFiles(shape, this.#keys, { ...this.#choices, dumps: [] })
    const still = { doing: 'saving', atMs: host.wall(), isLive: false, isUrgent: false }
    if (isPooled(project)) {
      tell('taking a snapshot')
      // Exporting the images may have taken long enough for the project to fail over to its standby, so check its record again.
      await this.#requireUnchanged()
      let isUploading = false
      return withSnapshotPlaces(host, project, signal, async (places, snapshot) => {
        await this.#requireUnchanged()
        this.#generation = generationOfSnapshot(project, snapshot)
        const holder = await host.standbys().holderStatus(project, signal)
        this.#held = holder?.generation ? { generation: holder.generation } : null
        if (holder?.innerMounts)
          this.#warnings.push(
            `it lacks the files at ${holder.innerMounts}, where another file system is mounted`,
          )
        isUploading = true
        await this.#uploads.pass({ ...still, ...(await this.#filesOf(selection, places)) }, signal)
      }).catch(async (error) => {
        // If the project has changed during the backup, report that instead of the btrfs pool's error about newer data, which would needlessly alarm users.
        if (!isUploading) await this.#requireUnchanged()
        throw error
      })
    }
    if (this.#home === undefined)
      return this.#uploads.pass({ ...still, ...(await this.#filesOf(selection, {})) }, signal)
    const keys = selection.items.flatMap(({ key, isExcluded }) => (isExcluded ? [] : key))
    const places = await checkLivePlaces(host, project, keys, signal)
    this.#held = await noteBackup(host, project, host.wall(), signal)
    this.#generation = this.#held?.generation ?? null
    if (this.#method === 'dump') return this.#withDumps(places)
    return this.#withStop(
      await this.#filesOf(selection, places),
      keys.flatMap((key) => places[key] ?? []),
    )
  }

  /** Backs up most of the data while the project runs, then stops the project to back up what has changed since. */
  async #withStop(files: PassFiles, places: readonly DataPlace[]): Promise<void> {
    const [{ restic, wall }, { signal, tell }] = [this.#host, this.#run]
    const runs = this.#project.wanted === 'running'
    const noteWrites = runs ? await restic.watchWrites(places, signal) : null
    if (runs)
      await this.#uploads.pass(
        { ...files, doing: 'saving', atMs: wall(), isLive: true, isUrgent: false },
        signal,
      )
    await this.#requireUnchanged()
    if (runs) tell('stopping the project')
    await this.#copy.whileStopped(async (held) => {
      const atMs = wall()
      const doing = runs ? 'saving the last changes' : 'saving'
      if (noteWrites === null || (await noteWrites(held)))
        await this.#uploads.pass({ ...files, doing, atMs, isLive: false, isUrgent: runs }, held)
      if (runs) tell('starting the project')
    }, signal)
  }

  /** Dumps the databases and then saves the files. In this order the backup has every file to which a dump refers. */
  async #withDumps(places: DataLocations): Promise<void> {
    const { signal } = this.#run
    const atMs = this.#host.wall()
    const select = (dumps: readonly DatabaseDump[]): BackupSelection =>
      selectBackupFiles(this.#version.shape, this.#keys, { ...this.#choices, dumps })
    // The result is unused: the call throws if a configured database dump does not fit the deployed version, before time is spent on dumping.
    select(this.#choices.dumps)
    const dumps: DatabaseDump[] = []
    for (const [dump, path] of dumpFilesOf(this.#choices.dumps))
      dumps.push(await this.#dump(refreshRecipe(unsealDump(this.#host.store, dump)), path))
    const files = await this.#filesOf(select(dumps), places, dumps)
    await this.#uploads.pass({ ...files, doing: 'saving', atMs, isLive: true, isUrgent: false }, signal)
    await this.#requireUnchanged()
    await this.#uploads.inspect(SIGNS_OF_DATABASES, refuseLiveDatabase, signal)
  }

  /** Writes a database dump to the backup's staging folder, and returns the dump's entry for the manifest. */
  async #dump(dump: DatabaseDump, path: string): Promise<DatabaseDump> {
    const { signal, tell } = this.#run
    const meter = (): TransferListener => startTransferMeter(`dumping "${dump.service}"`, tell)
    let server: ServerFiles | undefined
    if (serverScriptsOf(dump) !== undefined)
      await this.#spool.writeLarge(
        keptFilesOf(path),
        async (write) => {
          server = await this.#copy.saveServerFiles(dump, write, signal)
        },
        meter(),
      )
    await this.#spool.writeLarge(path, (write) => this.#copy.dump(dump, write, signal), meter())
    return { ...dump, ...(server && { server }) }
  }

  /** Writes the backup's manifest to the staging folder, and returns the files and exclude patterns for one run of restic. */
  async #filesOf(
    selection: BackupSelection,
    places: DataLocations,
    dumps: readonly DatabaseDump[] = [],
  ): Promise<PassFiles> {
    const { items: selected, excludes } = selection
    const { storage, node } = this.#host
    const parts: ResticPart[] = []
    const saved = outermost(selected).filter(({ isExcluded }) => !isExcluded)
    const contents = await storage.lookAll(
      pathsOf(saved.flatMap(({ key }) => places[key] ?? [])),
      this.#run.signal,
    )
    for (const { key, path } of saved) {
      const place = places[key]
      if (place === undefined) throw noData(`${itemText(key)} is missing on ${node}`)
      parts.push({
        place,
        path,
        isFile: 'path' in place && contents.get(place.path) === 'file',
      })
    }
    const { places: recorded } = historyOf(this.#project, homeOf(this.#project, this.#dataHost)?.places ?? {})
    const own = Object.fromEntries(
      Object.entries(recorded).filter(([key]) => selected.some((item) => item.key === key)),
    )
    const items = selected.map((item) => ({
      ...item,
      ...(firstKeyOf(item.key, own) !== item.key && { sameAs: firstKeyOf(item.key, own) }),
      isFile: parts.some(({ path, isFile }) => isFile && path === item.path),
    }))
    const { oddLinks, warnings } = await surveyFiles(this.#host, selection, parts, this.#run.signal)
    this.#warnings.push(...warnings)
    await spoolManifest(this.#host, this.#spool, this.#project, {
      ...{ ...this.#choices, dumps, ...(oddLinks.length > 0 && { oddLinks }) },
      node: this.#dataHost,
      version: this.#version,
      items,
      split: this.#split,
    })
    return { parts: [...parts, ...this.#spool.parts], excludes }
  }

  /** Throws if the project has changed since the backup began, so that data and manifest match. Without a quorum, this node's own state decides. */
  async #requireUnchanged(): Promise<void> {
    const { store } = this.#host
    await store.refresh({ signal: this.#run.signal }).catch(() => {})
    const essence = ({ current, rollout, move, outcomes, wanted }: Partial<Project> = {}) => [
      current,
      // A canary's share of the requests is not compared, because it may change without harm to the running backup.
      rollout && [rollout.to, rollout.step, rollout.phase],
      move,
      outcomes,
      wanted,
    ]
    if (!isDeepStrictEqual(essence(store.projects.values.get(this.#project.name)), essence(this.#project)))
      throw busy('a change of the project has interrupted it')
  }

  get #keys(): readonly string[] {
    return localKeysOf(this.#version.shape, this.#home)
  }

  get #home(): Home | undefined {
    return this.#project.homes.find(({ node }) => node === this.#dataHost)
  }

  get #dataHost(): string {
    return isPooled(this.#project) ? dataHolderOf(this.#project) : this.#host.node
  }

  get #copy(): Copy {
    const copy = this.#host.runner.copyOf(this.#project.name)
    if (copy === undefined) throw busy(`${this.#host.node} has not taken up the project yet`)
    return copy
  }
}

function refuseLiveDatabase([path]: readonly string[]): void {
  if (path !== undefined)
    throw refused(
      `${JSON.stringify(path)} shows a running database without a dump, and a copy of its files is no backup; add a --dump for it, or use --stop`,
    )
}

/**
 * Looks for what restic would pass over in silence: exclude patterns that match nothing, and symlinks that this host's restic would change.
 * @throws ProjectError `PRJ_REFUSED` if that restic is too old for a negated pattern (`!PATTERN`); ResticError, DockerError
 */
async function surveyFiles(
  { restic, node }: Pick<BackupHost, 'restic' | 'node'>,
  selection: BackupSelection,
  parts: readonly ResticPart[],
  signal: AbortSignal,
): Promise<{ readonly oddLinks: readonly string[]; readonly warnings: readonly string[] }> {
  const [version, { matched, oddLinks }] = await Promise.all([
    restic.version(),
    parts.length === 0 ? { matched: [], oddLinks: [] } : restic.survey(parts, selection.excludes, signal),
  ])
  if (isOlder(version, RESTIC_SINCE.exceptions) && selection.excludes.some((each) => each.startsWith('!')))
    throw refused(
      `restic ${version} on ${node} knows no exceptions to --exclude; install restic ${RESTIC_SINCE.format2} or later there`,
    )
  const list = (names: readonly string[]): string =>
    abridged(
      names.map((name) => JSON.stringify(name)),
      3,
    )
  const unmatched = unmatchedIn(selection, matched)
  const warnings = [
    unmatched.length > 0 && `nothing matches --exclude ${list(unmatched)}`,
    oddLinks.length > 0 &&
      isOlder(version, RESTIC_SINCE.rawLinks) &&
      `links such as ${list(oddLinks)} will not come back as they are, because their targets are not UTF-8; install restic ${RESTIC_SINCE.rawLinks} or later on ${node}`,
  ]
  return { oddLinks, warnings: warnings.filter((each) => each !== false) }
}
