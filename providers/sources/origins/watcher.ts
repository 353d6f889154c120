import { rm } from 'node:fs/promises'
import type { Logger } from 'pino'
import type { HeldLease } from '../../../consensus/client.ts'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { Semaphore } from '../../../runtime/semaphore.ts'
import type { Copies } from '../copies.ts'
import { SourceError } from '../errors.ts'
import type { SourceChange, SourceRecords } from '../records.ts'
import { type FetchReport, type Origin, type Source, withRevision } from '../source.ts'
import { fetchOrigin, type StoredFetch } from './fetch-origin.ts'
import type { Fetcher } from './fetcher.ts'
import type { KnownFiles } from './tree.ts'

/** What the holder of the lease has for all sources. */
export interface WatcherCollaborators {
  readonly node: string
  readonly lease: HeldLease
  readonly records: SourceRecords
  readonly copies: Pick<Copies, 'blobs' | 'obtain' | 'report' | 'onChange'>
  readonly fetcher: Fetcher<Origin>
  /** The value of a secret of the cluster; null if there is none that this node can read. */
  readonly secret: (name: string) => Buffer | null
  readonly bytesMax: () => number
  /** Bounds how many sources are fetched at once. */
  readonly turns: Semaphore
  readonly clock: Clock & Timers
  readonly log: Logger
}

interface WatcherOptions {
  readonly name: string
  readonly origin: Origin
  /** For the fetcher. It is removed at the end. */
  readonly folder: string
}

const RETRY = { firstMs: 1000, maxMs: 300_000 }
/** A download that was refused is refused again, so it may take at most this share of the time. */
const REFUSED_SHARE = 0.1
const ERROR_LENGTH_MAX = 1000

/** Fetches one origin whenever that is due, and records what it finds. A source with another origin needs a new watcher. */
export class OriginWatcher {
  readonly origin: Origin
  readonly #options: WatcherOptions
  readonly #with: WatcherCollaborators
  readonly #known: KnownFiles = new Map()
  readonly #loop: Loop
  #last: { readonly request: string; readonly endedAt: number; readonly tookMs: number } | null = null
  #failures = 0
  #isRefused = false
  /** No sooner than this are the other hosts asked whether a revision is lost. */
  #askAt = -Infinity

  constructor(options: WatcherOptions, collaborators: WatcherCollaborators) {
    this.origin = options.origin
    this.#options = options
    this.#with = collaborators
    const { records, copies, clock, log } = collaborators
    this.#loop = new Loop(
      { retryMs: RETRY.firstMs },
      {
        step: (signal) => this.#step(signal),
        watch: (wake) => [records.onChange(wake), copies.onChange(wake)],
        failed: (err) =>
          log.debug({ err, source: options.name }, 'a fetch cannot be recorded now; trying again'),
        timers: clock,
      },
    )
  }

  start(): void {
    this.#loop.start()
  }

  /** Ends a fetch that is under way. */
  async stop(): Promise<void> {
    await this.#loop.stop()
    await rm(this.#options.folder, { recursive: true, force: true })
  }

  async #step(signal: AbortSignal): Promise<number> {
    const { records, lease, turns, clock } = this.#with
    const waitMs = this.#waitMs()
    if (waitMs > 0) return waitMs
    await turns.run(async () => {
      await records.refresh({ signal })
      const source = this.#source()
      if (source === null || !lease.holds() || this.#waitMs() > 0) return
      const begunAt = clock.now()
      const isLost = await this.#isLost(source, signal)
      if (isLost || this.#scheduledMs(source) <= 0) await this.#fetch(source, isLost, signal)
      this.#askAt = clock.now() + RETRY.firstMs + (clock.now() - begunAt) / REFUSED_SHARE
    }, signal)
    return lease.holds() ? Math.max(0, this.#waitMs()) : RETRY.firstMs
  }

  #source(): Source | null {
    const source = this.#with.records.sources.values.get(this.#options.name)
    return source !== undefined && isSameOrigin(source.origin, this.origin) ? source : null
  }

  /** Until the next fetch is due, or would be if the revision that this host lacks were lost. */
  #waitMs(): number {
    const source = this.#source()
    if (source === null) return Infinity
    const mayBeLost = this.#failures === 0 && this.#isLacking(source)
    return Math.min(this.#scheduledMs(source), mayBeLost ? this.#askAt - this.#with.clock.now() : Infinity)
  }

  /** Until the schedule, a request or a failure calls for a fetch. */
  #scheduledMs(source: Source): number {
    const everyMs = source.everyMs ?? Infinity
    if (this.#last === null) {
      const report = this.#with.records.fetches.values.get(source.name)
      const isAnswered = report?.request === source.request && report.error === null
      // A restore brings a source back without its report, and that alone asks for no fetch.
      const isRestored = report === undefined && source.fetched !== null
      return source.everyMs === null && (isAnswered || isRestored) ? Infinity : 0
    }
    const { request, endedAt, tookMs } = this.#last
    if (request !== source.request) return 0
    let pauseMs = everyMs
    if (this.#isRefused) pauseMs = Math.max(everyMs, tookMs / REFUSED_SHARE)
    else if (this.#failures > 0) pauseMs = Math.min(everyMs, backoffMs(RETRY, this.#failures - 1))
    return endedAt + pauseMs - this.#with.clock.now()
  }

  /** Whether this host has failed to copy or to repair what the origin held at the last fetch. A revision of a rollback is not there. */
  #isLacking({ name, revisions, fetched }: Source): boolean {
    const { copies } = this.#with
    const id = revisions.at(-1)?.id
    return id !== undefined && id === fetched?.id && copies.report(name).error !== null
  }

  async #fetch(source: Source, isLost: boolean, signal: AbortSignal): Promise<void> {
    const { records, clock, log } = this.#with
    const begunAt = clock.now()
    let found: StoredFetch | null = null
    let failure: unknown = null
    try {
      found = await this.#download(source, isLost, signal)
    } catch (error) {
      signal.throwIfAborted()
      failure = error
    }
    const tookMs = clock.now() - begunAt
    const error = failure === null ? null : messageOf(failure).slice(0, ERROR_LENGTH_MAX)
    const before = records.fetches.values.get(source.name)
    if (error !== null && error !== before?.error)
      log.warn({ source: source.name, error }, 'a source cannot be fetched')
    const isNews = found !== null || before?.request !== source.request || before.error !== error
    if (isNews)
      await records.change(source.name, (old) => this.#change(old, source.request, found, error), { signal })
    this.#last = { request: source.request, endedAt: clock.now(), tookMs }
    this.#failures = failure === null ? 0 : this.#failures + 1
    this.#isRefused = failure instanceof SourceError && failure.code === 'SRC_REFUSED'
  }

  async #download(source: Source, isLost: boolean, signal: AbortSignal): Promise<StoredFetch | null> {
    const { name, origin, folder } = this.#options
    const secret = origin.secret === null ? null : this.#with.secret(origin.secret)
    if (origin.secret !== null && secret === null)
      throw new SourceError(
        'SRC_FAILED',
        `the secret "${origin.secret}" is missing, or ${this.#with.node} cannot read it; set it with \`constellation secrets set\``,
      )
    const stamp = isLost ? null : (source.fetched?.stamp ?? null)
    const order = {
      name,
      origin,
      folder,
      secret,
      stamp,
      signal,
      known: this.#known,
      bytesMax: this.#with.bytesMax(),
    }
    return fetchOrigin(order, this.#with)
  }

  /** Whether no host that answers has the current revision, as after a restore or the death of the last holder. */
  async #isLost(source: Source, signal: AbortSignal): Promise<boolean> {
    if (source.fetched === null || !this.#isLacking(source)) return false
    return this.#with.copies.obtain(source.name, source.fetched.id, signal).then(
      () => false,
      (error: unknown) => error instanceof SourceError && error.code === 'SRC_NOT_FOUND',
    )
  }

  #change(
    old: Source | null,
    request: string,
    found: StoredFetch | null,
    error: string | null,
  ): SourceChange | undefined {
    const { node, lease, records, clock } = this.#with
    if (old === null || !isSameOrigin(old.origin, this.origin) || !lease.holds()) return undefined
    const at = new Date(clock.wall()).toISOString()
    const source = found === null ? old : withFound(old, found, at, node)
    const before = records.fetches.values.get(old.name)
    if (source === old && before?.request === request && before.error === error) return undefined
    // A failure that goes on in other words is still as old.
    const isSameOutcome = before !== undefined && (before.error === null) === (error === null)
    const report: FetchReport = { request, node, since: isSameOutcome ? before.since : at, error }
    const key = records.prefixes.fetches + old.name
    const value = Buffer.from(JSON.stringify(report))
    return { source, operations: [lease.guard, { verb: 'set', key, value, flags: 0n }] }
  }
}

/** Whether both name the same files and credentials. */
export function isSameOrigin(a: Origin | null, b: Origin): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}

/** Files that the origin had at the last fetch too make no revision, so a rollback stays. */
function withFound(old: Source, { manifest, stamp, commit }: StoredFetch, at: string, node: string): Source {
  const { id, files, bytes } = manifest
  if (old.fetched?.id === id) return old.fetched.stamp === stamp ? old : { ...old, fetched: { id, stamp } }
  const revision = { id, files, bytes, commit: commit ?? null, at, by: node, cause: 'fetch', node } as const
  return withRevision({ ...old, fetched: { id, stamp } }, revision)
}
