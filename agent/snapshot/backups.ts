import type { Readable } from 'node:stream'
import type { CallOptions, Consistency, KeyRecord, SavedKeys } from '../../consensus/client.ts'
import { type Archive, type ArchiveMeta, readArchive, writeArchive } from './archive.ts'

/** An archive about to be written out. */
export interface SavedArchive {
  readonly meta: ArchiveMeta
  /** The bytes of the archive. The stream must be read to its end or destroyed. */
  open(): Readable
  readonly knownLeader: boolean
  readonly lastContactMs: number
}

/** Reads and replaces all keys at once: the `KeyBackup` of consensus/. */
interface Keys {
  read(consistency: Consistency, options: CallOptions): Promise<SavedKeys>
  restore(
    records: Iterable<KeyRecord>,
    signal?: AbortSignal,
    onApplied?: CallOptions['onApplied'],
  ): Promise<void>
}

/**
 * Saves all keys of the cluster as an archive and restores them. An archive holds keys, values and flags of one moment, and
 * neither sessions nor locks. Operators use it through /v1/snapshot, and `SnapshotSchedule` writes one to a folder every so
 * often. `archive.ts` has the format: a tar (`tar.ts`) with the records of `key-codec.ts`. It is not a snapshot of the Raft log,
 * which `consensus/snapshots` makes.
 */
export class Backups {
  readonly #about: { readonly cluster: string; readonly node: string }
  readonly #keys: Keys
  readonly #wall: () => number
  #restored: Promise<unknown> = Promise.resolve()

  /** `about`: names of the cluster and of this node. `wall`: Unix milliseconds. */
  constructor(
    about: { readonly cluster: string; readonly node: string },
    collaborators: { readonly keys: Keys; readonly wall: () => number },
  ) {
    this.#about = about
    this.#keys = collaborators.keys
    this.#wall = collaborators.wall
  }

  /** Saves the present keys as an archive. @throws ConsensusError as `KeyBackup.read` */
  async save(
    consistency: Consistency,
    options: { readonly signal?: AbortSignal; readonly timeoutMs?: number } = {},
  ): Promise<SavedArchive> {
    const saved = await this.#keys.read(consistency, options)
    const { index, term, clusterId, modifyIndex, records, knownLeader, lastContactMs } = saved
    const created = new Date(this.#wall()).toISOString()
    const meta = { index, term, created, clusterId, ...this.#about, modifyIndex }
    return {
      meta: { ...meta, keys: records.length },
      open: () => writeArchive(meta, records),
      knownLeader,
      lastContactMs,
    }
  }

  /**
   * Checks a whole archive, and then replaces all keys with those in it. Resolves with what the archive says about itself.
   * An archive stays in memory meanwhile, so the next is not read before that has ended.
   * @param choose says which keys to restore, or throws to refuse the archive
   * @throws ArchiveError (nothing changed), ConsensusError as `KeyBackup.restore`
   */
  restore(
    chunks: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
    onApplied?: CallOptions['onApplied'],
    choose = async (archive: Archive): Promise<Iterable<KeyRecord>> => archive.records,
  ): Promise<ArchiveMeta> {
    const restored = this.#restored.then(async () => {
      const archive = await readArchive(chunks)
      await this.#keys.restore(await choose(archive), signal, onApplied)
      return archive.meta
    })
    this.#restored = restored.catch(() => {})
    return restored
  }
}
