import type { Logger } from 'pino'
import { messageOf } from '../../runtime/errors.ts'
import { Listeners } from '../../runtime/listeners.ts'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import { keyFingerprint } from '../mesh/handshake/cluster-key.ts'
import { KeyringError } from './errors.ts'
import { firstRing, installed, mergeRings, type Ring, ringDigest, withFirmChoice } from './ring.ts'
import { RingFile } from './ring-file.ts'

interface RingStoreOptions {
  readonly dataDir: string
  /** The key of `cluster.key_file`; null without one. */
  readonly fileKey: Uint8Array | null
}

/**
 * The keyring of this node. At first it is the key of the key file. From the first change on it is kept in the data directory and
 * takes precedence over that file, so that a removed key stays removed.
 */
export class RingStore {
  readonly #file: RingFile
  readonly #log: Logger
  readonly #listeners = new Listeners<[Ring]>()
  readonly #beforeRemoval = new Set<() => Promise<void>>()
  #ring: Ring | null
  readonly #merges = new SerialQueue()

  private constructor(ring: Ring | null, file: RingFile, log: Logger) {
    this.#ring = ring
    this.#file = file
    this.#log = log
  }

  /** Reads the ring. Warns if the key of the key file is not in it. @throws KeyringError `KRG_FILE` */
  static async open(options: RingStoreOptions, collaborators: { readonly log: Logger }): Promise<RingStore> {
    const { dataDir, fileKey } = options
    const file = new RingFile({ dataDir })
    const kept = await file.load()
    const first = fileKey === null ? null : firstRing(fileKey)
    if (kept !== null && fileKey !== null) {
      const fingerprint = keyFingerprint(fileKey)
      const keys = installed(kept)
      if (!keys.some((entry) => entry.fingerprint === fingerprint)) {
        collaborators.log.warn(
          { fingerprint, primary: keys[0]?.fingerprint, file: file.path },
          `the key in cluster.key_file (${fingerprint}) is not in the keyring of this node and is not used; ` +
            `put the primary key (${keys[0]?.fingerprint}) into that file. Only to give this node another cluster's key, remove ${file.path}`,
        )
      }
    }
    // Earlier releases stored changed rings with a choice of version 0.
    return new RingStore(kept === null ? first : withFirmChoice(kept), file, collaborators.log)
  }

  /** Null on a node without any cluster key. */
  get ring(): Ring | null {
    return this.#ring
  }

  /** The keys in use, the primary first. */
  keys(): readonly Uint8Array[] {
    return this.#ring === null ? [] : installed(this.#ring).map(({ key }) => key)
  }

  /**
   * Merges `ring` into this node's ring. Resolves with the result once it is on disk and in use. Merges run one at a time.
   * @throws KeyringError `KRG_FILE`; then nothing has changed
   */
  merge(ring: Ring): Promise<Ring> {
    return this.#merges.run(() => this.#merge(ring))
  }

  /**
   * Like `merge`, with the ring that `say` returns. `say` is called when no other merge can come in between. If it throws, nothing
   * has changed.
   * @throws KeyringError `KRG_FILE`, and whatever `say` throws
   */
  change(say: () => Ring): Promise<Ring> {
    return this.#merges.run(() => this.#merge(say()))
  }

  async #merge(other: Ring): Promise<Ring> {
    const before = this.#ring
    const after = before === null ? other : mergeRings(before, other)
    if (before !== null && ringDigest(before) === ringDigest(after)) return before
    const kept = new Set(installed(after).map(({ fingerprint }) => fingerprint))
    if (before !== null && installed(before).some(({ fingerprint }) => !kept.has(fingerprint)))
      await this.#prepareRemoval()
    // Save before use: a key that others believe to be here must survive a crash.
    await this.#file.save(after)
    this.#ring = after
    const [primary, ...others] = installed(after).map(({ fingerprint }) => fingerprint)
    this.#log.info({ primary, others }, 'the cluster keys have changed')
    this.#listeners.notify(after)
    return after
  }

  async #prepareRemoval(): Promise<void> {
    try {
      for (const prepare of this.#beforeRemoval) await prepare()
    } catch (cause) {
      const why = `what it has encrypted cannot be saved with the primary key: ${messageOf(cause)}`
      throw new KeyringError('KRG_FILE', `this node keeps the old cluster key, because ${why}`, { cause })
    }
  }

  /** Awaits `prepare` before a key leaves the ring. If that rejects, the ring stays as it is. Returns a function that stops it. */
  beforeRemoval(prepare: () => Promise<void>): () => void {
    this.#beforeRemoval.add(prepare)
    return () => this.#beforeRemoval.delete(prepare)
  }

  /** Calls `listener` after each change. Returns a function that stops it. */
  onChange(listener: (ring: Ring) => void): () => void {
    return this.#listeners.add(listener)
  }
}
