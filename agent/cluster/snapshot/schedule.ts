import { createReadStream } from 'node:fs'
import { lstat, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { addAbortSignal } from 'node:stream'
import type { Logger } from 'pino'
import { isOwnOrOrigin } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import { replaceFile, targetOf } from '../../../runtime/atomic-file.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { coarseTimers } from '../../../runtime/coarse-timers.ts'
import { fixedRateLoop } from '../../../runtime/loop.ts'
import { makeDirectory } from '../../process/data-dir.ts'
import { type ArchiveMeta, peekMeta, readArchive } from './archive.ts'
import type { Backups, SavedArchive } from './backups.ts'
import type { BackupMetrics } from './metrics.ts'

/** Settings of the scheduled snapshots. */
interface ClusterSnapshotScheduleOptions {
  readonly node: string
  readonly everyMs: number
  /** How many files are kept. */
  readonly keep: number
  readonly directory: string
  /** The public keys of age for which the files are encrypted; none for plain files. */
  readonly recipients: readonly string[]
}

interface ClusterSnapshotScheduleCollaborators {
  readonly backups: Pick<Backups, 'save'>
  /** Whether this node has to give way to another cluster. Its keys are then not worth the newest snapshot. */
  readonly isStray: () => boolean
  readonly log: Logger
  readonly metrics: BackupMetrics
  readonly clock: Clock
}

/** How the schedule stands. */
export interface ScheduleState {
  /** Why the last try has failed; null if it has not, or has only found no leader. */
  readonly failure: string | null
  /** How long a snapshot has been due without being saved. */
  readonly lateMs: number
  /** How long the last one took. */
  readonly tookMs: number
}

const CHECK_MS = 1000
/** After a failure the next try comes after this time, or when the schedule says if that is sooner. */
const RETRY_MS = 60_000
const READ_TIMEOUT_MS = 10_000
const FILE_NAME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-(\d{1,16})(?:\.tgz|-([\w+-]+)\.tgz\.age)$/

/** A scheduled snapshot in its folder. */
interface ClusterSnapshotFile {
  readonly name: string
  /** When it was made, Unix milliseconds. */
  readonly createdMs: number
  readonly index: number
  /** Only an encrypted file has this. Its name tells it, since the node cannot look inside. */
  readonly clusterId?: string
}

/** Regularly saves all keys to a new file of this node, and removes its oldest files. */
export class ClusterSnapshotSchedule {
  readonly #options: ClusterSnapshotScheduleOptions
  readonly #with: ClusterSnapshotScheduleCollaborators
  readonly #abort = new AbortController()
  readonly #loop = fixedRateLoop(CHECK_MS, {
    timers: coarseTimers,
    step: () => this.check(),
    failed: (err) => this.#with.log.error({ err }, 'the schedule of snapshots failed'),
  })
  /** Monotonic; null until the folder has been read. */
  #dueAt: number | null = null
  /** The newest file and what it holds, once that is known. */
  #newest: { readonly name: string; readonly meta: ArchiveMeta } | null = null
  /** As `#dueAt`, but a failure does not put it off. */
  #owedAt: number | null = null
  #failure: string | null = null
  #tookMs = 0

  constructor(options: ClusterSnapshotScheduleOptions, collaborators: ClusterSnapshotScheduleCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  async start(): Promise<void> {
    this.#loop.start(CHECK_MS)
  }

  /** Gives up a snapshot under way, which may take longer than a stop may. It is due again after the next start. */
  async stop(): Promise<void> {
    this.#abort.abort()
    await this.#loop.stop()
  }

  /** It touches no disk, so it also answers while that hangs. */
  state(): ScheduleState {
    const now = this.#with.clock.now()
    return { failure: this.#failure, lateMs: Math.max(0, now - (this.#owedAt ?? now)), tookMs: this.#tookMs }
  }

  /** Saves a snapshot if one is due. A failure is logged and counted, and the next call tries again when that is due. */
  async check(): Promise<void> {
    const { clock, log, metrics } = this.#with
    const { everyMs, directory } = this.#options
    try {
      if (this.#dueAt === null) {
        this.#owedAt = clock.now()
        this.#dueAt = await this.#firstDue()
        this.#owedAt = this.#dueAt
      }
      if (clock.now() < this.#dueAt || this.#abort.signal.aborted || this.#with.isStray()) return
      await this.#save()
      this.#dueAt = clock.now() + everyMs
      this.#owedAt = this.#dueAt
      this.#failure = null
    } catch (error) {
      this.#dueAt = clock.now() + Math.min(everyMs, RETRY_MS)
      if (this.#abort.signal.aborted) return
      metrics.failed()
      // A missing leader has its own finding, and every cluster starts without one.
      if (!isConsensusError(error, 'CST_NO_LEADER')) this.#failure = (error as Error).message
      log.warn({ err: error, directory }, 'a scheduled snapshot could not be saved; trying again')
    }
  }

  get #encrypts(): boolean {
    return this.#options.recipients.length > 0
  }

  /** When the first snapshot after a start is due. It counts from the newest file, so a restart does not delay it. */
  async #firstDue(): Promise<number> {
    const { clock } = this.#with
    const { everyMs } = this.#options
    await this.#prepare()
    const newest = (await this.#files()).at(-1)
    // Whoever turns encryption on wants to see it work.
    if (newest === undefined || isEncrypted(newest) !== this.#encrypts) return clock.now()
    const age = Math.max(0, clock.wall() - newest.createdMs)
    return clock.now() + Math.max(0, everyMs - age)
  }

  /** Creates the folder, and removes files that a crash left unfinished. */
  async #prepare(): Promise<void> {
    const { directory, node } = this.#options
    await makeDirectory(directory)
    for (const name of await readdir(directory)) {
      if (!name.endsWith('.tmp')) continue
      // Earlier releases only appended the suffix.
      const finished = targetOf(name) ?? name.slice(0, -'.tmp'.length)
      if (parseSnapshotFileName(node, finished) !== null) await rm(join(directory, name), { force: true })
    }
  }

  /** The files this node made, oldest first. */
  async #files(): Promise<readonly ClusterSnapshotFile[]> {
    const { directory, node } = this.#options
    const files: ClusterSnapshotFile[] = []
    for (const name of await readdir(directory)) {
      const file = parseSnapshotFileName(node, name)
      if (file !== null && (await lstat(join(directory, name))).isFile()) files.push(file)
    }
    return files.sort((a, b) => a.createdMs - b.createdMs || a.index - b.index)
  }

  async #save(): Promise<void> {
    const { backups, clock, log, metrics } = this.#with
    const { directory, node, recipients } = this.#options
    const started = clock.now()
    await this.#prepare()
    const saved = await backups.save('default', { signal: this.#abort.signal, timeoutMs: READ_TIMEOUT_MS })
    if (await this.#isUnchanged(saved)) {
      metrics.unchanged(clock.wall())
      log.debug({ index: saved.meta.index }, 'no key changed since the last scheduled snapshot')
      return
    }
    const { created, index, clusterId } = saved.meta
    const encrypt = this.#encrypts ? (await import('./encryption.ts')).encrypterFor(recipients) : null
    const name = snapshotFileName(node, Date.parse(created), index, encrypt && String(clusterId))
    const path = join(directory, name)
    const archive = addAbortSignal(this.#abort.signal, saved.open())
    const bytes = await replaceFile(path, encrypt?.(archive) ?? archive)
    this.#newest = { name, meta: saved.meta }
    const ms = clock.now() - started
    this.#tookMs = ms
    metrics.saved({ ms, bytes, wallMs: clock.wall() })
    log.info({ path, index, keys: saved.meta.keys, bytes }, 'saved a scheduled snapshot')
    await this.#removeOldest(name, String(clusterId))
  }

  /** True if the newest file holds the same keys. A change raises the highest ModifyIndex, and a deletion lowers the count. */
  async #isUnchanged({ meta }: SavedArchive): Promise<boolean> {
    const newest = (await this.#files()).at(-1)
    if (newest === undefined) return false
    if (this.#newest?.name !== newest.name) {
      // The recipients may have changed since an earlier run of the agent saved that file.
      if (this.#encrypts || isEncrypted(newest)) return false
      this.#newest = await this.#read(newest.name)
    }
    const last = this.#newest?.meta
    return (
      last !== undefined &&
      last.clusterId === meta.clusterId &&
      last.keys === meta.keys &&
      last.modifyIndex === meta.modifyIndex
    )
  }

  async #read(name: string): Promise<{ name: string; meta: ArchiveMeta } | null> {
    try {
      const { meta } = await readArchive(
        createReadStream(join(this.#options.directory, name), { signal: this.#abort.signal }),
      )
      return { name, meta }
    } catch (error) {
      this.#abort.signal.throwIfAborted()
      this.#with.log.warn({ err: error, name }, 'the newest scheduled snapshot cannot be read')
      return null
    }
  }

  /**
   * Removes all but the newest files. It never removes the one just made, which looks like the oldest if the clock was set back.
   * Nor does it remove those of another cluster: on a host that has lost its data, they may be all that is left.
   */
  async #removeOldest(justMade: string, clusterId: string): Promise<void> {
    const { directory, keep } = this.#options
    const others: string[] = []
    for (const file of await this.#files()) {
      if (file.name === justMade) continue
      // A file that cannot be read saves nobody.
      const madeBy = file.clusterId ?? (await clusterIdIn(join(directory, file.name)).catch(() => clusterId))
      if (isOwnOrOrigin(clusterId, madeBy)) others.push(file.name)
    }
    for (const name of others.slice(0, Math.max(0, others.length - (keep - 1)))) {
      await rm(join(directory, name), { force: true })
    }
  }
}

/**
 * `constellation-n1-20261121T034107Z-45.tgz`: the node that made it, the time (UTC), and the index of its last log entry.
 * @param clusterId only for an encrypted file, whose name ends with `-45-CLUSTER.tgz.age`
 */
export function snapshotFileName(
  node: string,
  createdMs: number,
  index: number,
  clusterId: string | null = null,
): string {
  const time = new Date(createdMs).toISOString().replace(/[-:]|\.\d+/g, '')
  return `${prefixOf(node)}${time}-${index}${clusterId === null ? '.tgz' : `-${clusterId}.tgz.age`}`
}

/** Reads a file name; null unless the node with this name made the file. */
export function parseSnapshotFileName(node: string, name: string): ClusterSnapshotFile | null {
  const prefix = prefixOf(node)
  if (!name.startsWith(prefix)) return null
  const parts = FILE_NAME.exec(name.slice(prefix.length))
  if (parts === null) return null
  const [, year, month, day, hours, minutes, seconds, index, clusterId] = parts
  const createdMs = Date.parse(`${year}-${month}-${day}T${hours}:${minutes}:${seconds}Z`)
  return Number.isNaN(createdMs)
    ? null
    : { name, createdMs, index: Number(index), ...(clusterId && { clusterId }) }
}

function isEncrypted({ clusterId }: ClusterSnapshotFile): boolean {
  return clusterId !== undefined
}

async function clusterIdIn(path: string): Promise<string> {
  const file = createReadStream(path)
  return (await peekMeta(file).finally(() => file.destroy())).clusterId
}

function prefixOf(node: string): string {
  return `constellation-${node}-`
}
