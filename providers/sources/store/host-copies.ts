import { readdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import type { Logger } from 'pino'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { within } from '../../../runtime/wait.ts'
import type { Blob, Blobs, StoredBlob } from '../blobs.ts'
import type { Copies } from '../copies.ts'
import { quoted } from '../entry.ts'
import { SourceError } from '../errors.ts'
import type { Manifest } from '../manifest.ts'
import type { SourceRecords } from '../records.ts'
import { type HostReport, type Revision, SOURCE_NAME } from '../source.ts'
import type { Peers } from '../transfer/download.ts'
import { BulkTransfers } from '../transfer/protocol.ts'
import { BlobSender } from '../transfer/sender.ts'
import { StoreDisk } from './disk.ts'

const readModule = onFirstUse<typeof import('./read.ts')>(import.meta, './read.ts')

import type { SourceCopy } from './source-copy.ts'

const sourceCopyModule = onFirstUse<typeof import('./source-copy.ts')>(import.meta, './source-copy.ts')

interface CopiesCollaborators {
  readonly records: SourceRecords
  readonly peers: Peers
  /** The most that the files of a revision may hold together. */
  readonly bytesMax: () => number
  readonly clock: Clock & Timers
  readonly log: Logger
}

/** How long a host lets another wait for a revision that it is about to have. */
const CATCH_UP_MS = 1000

/** The copies of all sources on this host, each in a folder below data_dir/files/copies. Without a source it touches no file. */
export class HostCopies implements Copies {
  readonly #folder: string
  readonly #with: CopiesCollaborators
  readonly #disk: StoreDisk
  readonly #bulk = new BulkTransfers()
  readonly #sender: BlobSender
  readonly #copies = new Map<string, SourceCopy>()
  readonly #listeners: Listeners
  /** Null while it does not run. */
  #subscriptions: readonly (() => void)[] | null = null

  /** It reads at once which revisions this host has, so that clients get them before consensus runs. */
  constructor(dataDir: string, collaborators: CopiesCollaborators) {
    const { peers, log } = collaborators
    this.#folder = join(dataDir, 'files', 'copies')
    this.#with = { ...collaborators, clock: neverBack(collaborators.clock) }
    this.#disk = new StoreDisk(dataDir, peers.node)
    this.#listeners = new Listeners((err) => log.error({ err }, 'a change of a source was not handled'))
    this.#sender = new BlobSender({
      ...collaborators,
      traffic: peers.traffic,
      storeOf: (name) => this.#copies.get(name)?.store,
      caughtUp: (name, at) => this.#caughtUp(name, at),
    })
    for (const name of namesIn(this.#folder)) this.#copyOf(name)
  }

  async start(): Promise<void> {
    const { records, peers } = this.#with
    this.#subscriptions = [
      records.onChange(() => this.#recordsChanged()),
      peers.membership.onChange(({ status }, previous) => {
        if (status === 'alive' && previous?.status !== 'alive') this.retry()
      }),
    ]
    for (const copy of this.#copies.values()) copy.start()
    this.#recordsChanged()
  }

  async stop(): Promise<void> {
    for (const end of this.#subscriptions ?? []) end()
    this.#subscriptions = null
    this.#sender.stop()
    await Promise.all(Array.from(this.#copies.values(), (copy) => copy.stop()))
    await this.#disk.write(async () => {})
  }

  /** Answers a host that has opened a socket. Never rejects. */
  serve(socket: Socket): Promise<void> {
    return this.#sender.serve(socket)
  }

  /** Lets the copies that have failed try again now. */
  retry(): void {
    for (const copy of this.#copies.values()) copy.retry()
  }

  /** Each call looks the source up anew, because one that has nothing is forgotten. Only a writer makes it known. */
  blobs(name: string): Blobs {
    const store = () => this.#copies.get(name)?.store
    return {
      missing: async (hashes) => store()?.missing(hashes) ?? [...new Set(hashes)],
      read: (hashes, signal) => store()?.read(hashes, signal) ?? nothing(hashes),
      writer: async () => this.#copyOf(name).store.writer(),
    }
  }

  current(name: string): Revision | null {
    return this.#copies.get(name)?.current ?? null
  }

  async manifest(name: string, id: string, signal: AbortSignal): Promise<Manifest> {
    return this.#copyOf(name).obtainer.manifest(id, { signal })
  }

  async read(
    name: string,
    id: string,
    hashes: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly Buffer[]> {
    return this.#copyOf(name).obtainer.read(id, hashes, signal)
  }

  async *stream(
    name: string,
    id: string,
    files: readonly StoredBlob[],
    signal: AbortSignal,
  ): AsyncGenerator<Blob> {
    await this.obtain(name, id, signal)
    yield* this.blobs(name).read(
      files.map(({ hash }) => hash),
      signal,
    )
  }

  async obtain(name: string, id: string, signal: AbortSignal): Promise<Manifest> {
    const copy = this.#copyOf(name)
    const manifest = await copy.obtainer.obtain(id, { signal })
    copy.retry()
    return manifest
  }

  report(name: string): Omit<HostReport, 'targets'> {
    return this.#copies.get(name)?.report() ?? { revision: null, progress: null, error: null }
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  #recordsChanged(): void {
    for (const copy of this.#copies.values()) copy.recordsChanged()
    for (const name of this.#with.records.sources.values.keys()) this.#copyOf(name)
  }

  #copyOf(name: string): SourceCopy {
    const known = this.#copies.get(name)
    if (known !== undefined) return known
    if (!SOURCE_NAME.test(name))
      throw new SourceError('SRC_REFUSED', `${quoted(name)} is no name of a source`)
    const folder = join(this.#folder, name)
    const copy: SourceCopy = new (sourceCopyModule().SourceCopy)(name, folder, {
      ...this.#with,
      disk: this.#disk,
      bulk: this.#bulk,
      changed: () => this.#listeners.notify(),
      emptied: () => {
        this.#copies.delete(name)
        void copy.stop()
        // A new copy of that name writes only after this.
        this.#disk.write(() => rm(folder, { recursive: true, force: true })).catch(() => {})
      },
    })
    this.#copies.set(name, copy)
    if (this.#subscriptions !== null) copy.start()
    return copy
  }

  async #caughtUp(name: string, at: string): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const look = (): void => {
      if ((this.current(name)?.at ?? '') >= at) resolve()
    }
    const unsubscribe = this.onChange(look)
    look()
    await within(this.#with.clock, CATCH_UP_MS, promise, () => {}).finally(unsubscribe)
  }
}

/** The collector compares times of use. With a wall clock that is set back, a blob in use would look old. */
function neverBack(clock: Clock & Timers): Clock & Timers {
  let latest = 0
  return {
    now: () => clock.now(),
    after: (delayMs, fire) => clock.after(delayMs, fire),
    wall: () => {
      latest = Math.max(latest, clock.wall())
      return latest
    },
  }
}

/** A folder that cannot be read must not keep the agent from starting. Each source reports it. */
function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder).filter((name) => SOURCE_NAME.test(name))
  } catch {
    return []
  }
}

async function* nothing([first]: readonly string[]): AsyncGenerator<Blob> {
  if (first !== undefined) throw readModule().notFound(first)
  yield* []
}
