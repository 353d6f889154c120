import { type FSWatcher, watch } from 'node:fs'
import { basename } from 'node:path'
import type { Logger } from 'pino'
import type { Registry as MetricRegistry } from 'prom-client'
import {
  dropRegistration,
  putRegistration,
  type Registration,
  type Registry,
} from '../../discovery/health/registration.ts'
import { systemClock, type Timer, type Timers } from '../../runtime/clock.ts'
import { MetricGroup } from '../../runtime/metrics.ts'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import { type ParseDefinition, readContent, tooManyFiles, unreadableFolder } from './content.ts'
import { type FoundServiceFile, listFolder, type ServiceFileListing } from './folder.ts'
import { type FileContent, planFiles } from './plan.ts'

/** Settings of {@link ServiceFiles}. Milliseconds. */
interface ServiceFilesOptions {
  /** Absolute path of the folder. */
  readonly directory: string
  /** A change is read once the folder, and then the file, has been quiet for this long. Default 300. */
  readonly debounceMs?: number
  /** The folder is read this long after its first change at the latest. Default 2,000. */
  readonly debounceMsMax?: number
  /** Interval of full scans, which find changes that the system did not report. Default 30,000. */
  readonly rescanMs?: number
}

/** What {@link ServiceFiles} works with. */
interface ServiceFilesCollaborators {
  readonly registry: Registry
  readonly parse: ParseDefinition
  readonly log: Logger
  readonly metrics?: MetricRegistry
  readonly timers?: Timers
  /** The wall clock in ms, to compare with the times of files. */
  readonly wall?: () => number
}

/** The state of the files of a folder. */
export interface ServiceFilesReport {
  readonly directory: string
  readonly taken: number
  readonly refused: number
  /** One line for each problem of the folder or of a file in it; at most a hundred. */
  readonly problems: readonly string[]
}

const PROBLEMS_MAX = 100

/** What is known of a file from earlier scans. */
interface Known {
  readonly content: FileContent
  /** Signature of the file when `content` was read. */
  readonly signature: string | null
  /** True once the local record holds its registrations. */
  applied: boolean
}

/**
 * Registers the services that the files of a folder describe, and follows the files: when a file is added, changed or
 * removed, so are its instances. A change travels in four steps: `folder.ts` lists the files, `content.ts` reads those that
 * changed, `plan.ts` compares them with the local record, and this class applies the difference. A bad file is reported and
 * changes nothing: its last good version stays, even over restarts, because the record is kept on disk.
 */
export class ServiceFiles {
  readonly #options: Required<ServiceFilesOptions>
  readonly #with: ServiceFilesCollaborators
  readonly #timers: Timers
  readonly #wall: () => number
  readonly #known = new Map<string, Known>()
  /** Signatures of files that were being written during the last scan, by path. */
  #unsettled = new Map<string, string>()
  /** The last problem logged for each file, so that it is logged once. */
  readonly #said = new Map<string, string>()
  #watcher: FSWatcher | null = null
  #watched = ''
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY
  #firstChangeMs: number | null = null
  readonly #scans = new SerialQueue()
  #stopped = false

  constructor(options: ServiceFilesOptions, collaborators: ServiceFilesCollaborators) {
    this.#options = { debounceMs: 300, debounceMsMax: 2_000, rescanMs: 30_000, ...options }
    this.#with = collaborators
    this.#timers = collaborators.timers ?? systemClock
    this.#wall = collaborators.wall ?? Date.now
    if (collaborators.metrics !== undefined) this.#measure(collaborators.metrics)
  }

  /** Applies the files as they are, removes instances without a file, and starts to follow changes. Never rejects. */
  async start(): Promise<void> {
    await this.scan()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#timer?.cancel()
    this.#watcher?.close()
    this.#watcher = null
    await this.#scans.idle
  }

  /** Problems by path of the file, or of the folder if something is wrong with the folder itself. */
  get problems(): ReadonlyMap<string, string> {
    return this.#said
  }

  /** A summary of the files. */
  report(): ServiceFilesReport {
    const { directory } = this.#options
    const lines = [...this.#said].map(([path, problem]) =>
      path === directory ? problem : `${basename(path)}: ${problem}`,
    )
    const refused = this.#refused()
    return { directory, taken: this.#known.size - refused, refused, problems: lines.slice(0, PROBLEMS_MAX) }
  }

  #refused(): number {
    return this.#said.size - (this.#said.has(this.#options.directory) ? 1 : 0)
  }

  /** Scans the folder now, one scan at a time. Resolves when this scan has ended. */
  scan(): Promise<void> {
    return this.#scans.run(() => this.#scan())
  }

  /** As `scan`, but it also waits for files that were written a moment ago. One that is still being written is read later. */
  async reload(): Promise<void> {
    await this.scan()
    if (this.#unsettled.size === 0) return
    await new Promise<void>((resolve) => this.#timers.after(this.#options.debounceMs, resolve))
    await this.scan()
  }

  async #scan(): Promise<void> {
    if (this.#stopped) return
    this.#timer?.cancel()
    this.#timer = null
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#firstChangeMs = null
    const { directory, rescanMs, debounceMs } = this.#options
    let listing: ServiceFileListing | null = null
    try {
      listing = await listFolder(directory)
      this.#follow(listing.identity)
      await this.#read(listing.files)
    } catch (error) {
      this.#say(directory, `${unreadableFolder(error)}; its services stay as they are`)
    }
    if (this.#stopped) return
    if (listing !== null) {
      const { tooMany } = listing
      this.#say(directory, tooMany === 0 ? null : tooManyFiles(tooMany))
      this.#apply()
    }
    this.#scanIn(this.#unsettled.size > 0 ? debounceMs : rescanMs)
  }

  /** Reads the files that are new or changed and are not being written. */
  async #read(files: readonly FoundServiceFile[]): Promise<void> {
    const paths = new Set(files.map(({ path }) => path))
    for (const path of [...this.#known.keys()]) if (!paths.has(path)) this.#known.delete(path)
    const unsettled = new Map<string, string>()
    for (const file of files) {
      const { path, signature } = file
      const known = this.#known.get(path)
      if (known !== undefined && known.signature === signature && signature !== null) continue
      if (signature !== null && !this.#isSettled(file, signature)) {
        unsettled.set(path, signature)
        // Until it has been read, a file keeps its old content; a new one counts as present but empty.
        if (known === undefined)
          this.#known.set(path, { content: unread(file), signature: null, applied: false })
        continue
      }
      this.#known.set(path, { content: await readContent(file, this.#with.parse), signature, applied: false })
    }
    this.#unsettled = unsettled
  }

  /** True for a file that was last written some time ago, or that has not changed since the last scan. */
  #isSettled({ path, writtenMs }: FoundServiceFile, signature: string): boolean {
    const ageMs = this.#wall() - writtenMs
    return ageMs > this.#options.debounceMs || this.#unsettled.get(path) === signature
  }

  #apply(): void {
    const { registry, log } = this.#with
    const contents = [...this.#known.values()].map(({ content }) => content)
    const plan = planFiles(registry.local.record(), contents)
    const problems = new Map(plan.problems)
    // Removals come first, because the id of a check may move to another service.
    for (const id of plan.drop) {
      dropRegistration(registry, id)
      log.info({ service: id }, 'deregistered a service: no file holds it any more')
    }
    for (const [path, registrations] of plan.put) {
      const known = this.#known.get(path)
      // An instance deregistered because a check was critical for too long returns only when its file changes.
      if (known === undefined || known.applied) continue
      const problem = this.#put(registrations)
      known.applied = problem === null
      if (problem !== null) problems.set(path, problem)
      else
        log.info(
          { file: path, services: registrations.map(({ service }) => service.id) },
          'took a service file',
        )
    }
    for (const [path, known] of this.#known) if (plan.problems.has(path)) known.applied = false
    for (const path of [...this.#said.keys()]) {
      if (path !== this.#options.directory && !problems.has(path)) this.#say(path, null)
    }
    for (const [path, problem] of problems) this.#say(path, problem)
  }

  /** Registers all of them. Answers why that failed; null if it worked. */
  #put(registrations: readonly Registration[]): string | null {
    try {
      for (const registration of registrations) {
        putRegistration(this.#with.registry, registration, { replaceChecks: true })
      }
      return null
    } catch (error) {
      return (error as Error).message
    }
  }

  /** Logs a problem of a file or the folder once, and logs when it is over. */
  #say(path: string, problem: string | null): void {
    if ((this.#said.get(path) ?? null) === problem) return
    const { log } = this.#with
    if (problem === null) {
      this.#said.delete(path)
      log.info({ file: path }, 'what was wrong with it is over')
      return
    }
    this.#said.set(path, problem)
    const text =
      path === this.#options.directory ? problem : `the service file ${path} is not taken: ${problem}`
    log.warn({ file: path }, text)
  }

  /** Watches the folder, also after another folder has taken its place. Full scans find what the system does not report. */
  #follow(identity: string): void {
    if (this.#watcher !== null && identity === this.#watched) return
    this.#watcher?.close()
    this.#watcher = null
    this.#watched = identity
    const failed = (error: unknown): void => {
      this.#with.log.debug(
        { err: error },
        'the folder of service files is not watched, only looked at again and again',
      )
      this.#watcher?.close()
      this.#watcher = null
    }
    try {
      const watcher = watch(this.#options.directory, { persistent: false }, () => this.#changed())
      this.#watcher = watcher
      watcher.on('error', failed)
    } catch (error) {
      failed(error)
    }
  }

  #changed(): void {
    const { debounceMs, debounceMsMax } = this.#options
    const now = this.#timers.now()
    this.#firstChangeMs ??= now
    const latestMs = this.#firstChangeMs + debounceMsMax
    this.#scanIn(Math.max(0, Math.min(debounceMs, latestMs - now)), true)
  }

  /** @param postpone whether a scan that is due sooner may be put off */
  #scanIn(delayMs: number, postpone = false): void {
    const dueMs = this.#timers.now() + delayMs
    if (this.#stopped || (this.#timer !== null && this.#dueMs <= dueMs && !postpone)) return
    this.#timer?.cancel()
    this.#dueMs = dueMs
    this.#timer = this.#timers.after(delayMs, () => {
      this.#timer = null
      void this.scan()
    })
  }

  #measure(registry: MetricRegistry): void {
    new MetricGroup(registry, 'constellation_').readGauges(
      'service_files',
      'Service files: taken or refused. Only with providers.files',
      ['state'],
      () => {
        const { taken, refused } = this.report()
        return Object.entries({ refused, taken })
      },
    )
  }
}

function unread({ path, name }: FoundServiceFile): FileContent {
  return { path, name, registrations: null, problem: null }
}
