import { readFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { CallOptions, ConsensusClient, StateView } from '../../../consensus/client.ts'
import { Follower } from '../../../consensus/records/follower.ts'
import { ReplicatedRecord } from '../../../consensus/records/record.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import {
  decodeSealed,
  encodeSealed,
  keyVersionOf,
  type Sealed,
  type Secret,
  type SecretKind,
  seal,
  unseal,
} from './seal.ts'

interface SealedRecordOptions extends SecretKind {
  /** Path of this node's copy. */
  readonly file: string
}

export interface SealedRecordCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'watch'>
  readonly ring: Pick<RingStore, 'ring' | 'keys' | 'onChange'>
  readonly log: Logger
  /** Makes the secret for a cluster that has none. Without it there is none until `set`. */
  readonly create?: () => Secret
  /** Hears of the secret whenever this node's copy was read or written. Calls do not overlap, and a failure is logged. */
  readonly onKept?: (secret: Secret) => Promise<void>
}

/**
 * One secret in the replicated state, encrypted with the primary cluster key, and encrypted anew when that changes. Each node
 * also keeps an encrypted copy in a file. With that copy it starts without a quorum, and it repairs the store after a restore or
 * a change of keys has left there nothing, or what no key opens.
 */
export class SealedRecord {
  readonly #options: SealedRecordOptions
  readonly #with: SealedRecordCollaborators
  readonly #record: ReplicatedRecord<Sealed>
  readonly #follower: Follower
  #secret: Secret | null = null
  #isLocked = false
  #stopSaving = (): void => {}
  readonly #saves = new SerialQueue()

  constructor(options: SealedRecordOptions, collaborators: SealedRecordCollaborators) {
    this.#options = options
    this.#with = collaborators
    const { key } = options
    const { client, ring, log } = collaborators
    this.#record = new ReplicatedRecord(
      {
        key,
        decode: ({ value }) => decodeSealed(options, value),
        encode: (sealed) => encodeSealed(options, sealed),
      },
      { client },
    )
    this.#follower = new Follower(
      // A stale read would show a replaced secret while the log is replayed.
      { selector: { kind: 'key', key }, consistency: 'default' },
      {
        client,
        log,
        take: (view, _, call) => this.#reconcile(view, call),
        alsoOn: (wake) => ring.onChange(wake),
      },
    )
  }

  /** Null until this node has it. */
  get secret(): Secret | null {
    return this.#secret
  }

  /** The store has a secret that no key of this node opens, and this node has no copy. Only `set` replaces it. */
  get isLocked(): boolean {
    return this.#isLocked
  }

  /** Reads the copy of this node. Call it before the keyring starts, which may remove the key that opens the copy. */
  async open(): Promise<void> {
    const { ring } = this.#with
    const kept = await readFile(this.#options.file).catch(() => undefined)
    this.#secret = unseal(this.#options, decodeSealed(this.#options, kept), ring.keys())
    this.#keep({ isSaved: true })
    this.#stopSaving = ring.onChange(() => this.#keep())
  }

  /** Begins to follow the store, and waits for no leader. Consensus must be running. */
  start(): Promise<void> {
    return this.#follower.start()
  }

  async stop(): Promise<void> {
    this.#stopSaving()
    await this.#follower.stop()
    await this.#saves.idle
  }

  /** Replaces the secret on every node. @throws ConsensusError as `propose`, Error if this node has no cluster key */
  async set(secret: Secret, call: CallOptions): Promise<void> {
    await this.#record.write(seal(this.#options, secret, this.#with.ring), call)
    await this.#follower.refresh('default').catch(() => {
      // The write has succeeded, and the follower takes it over once there is a leader again.
    })
  }

  /** Takes over the stored secret, or stores this node's. A write comes back through the watch. */
  async #reconcile(view: StateView, call: CallOptions): Promise<void> {
    const { ring, log, create } = this.#with
    const { value: sealed, index } = this.#record.in(view)
    const stored = unseal(this.#options, sealed, ring.keys())
    if (stored !== null && !isDeepStrictEqual(stored, this.#secret)) {
      this.#secret = stored
      log.info(`this node uses a new ${this.#options.purpose} of the cluster`)
      this.#keep()
    }
    this.#isLocked = sealed !== null && this.#secret === null
    if (this.#isLocked) return
    // A later version comes from a node whose keyring is ahead of this one.
    const versionMin = keyVersionOf(ring) + (stored === null ? 1 : 0)
    if (sealed !== null && sealed.label === this.#secret?.label && sealed.keyVersion >= versionMin) return
    const secret = this.#secret ?? create?.()
    if (secret !== undefined) await this.#record.write(seal(this.#options, secret, ring), call, index)
  }

  #keep({ isSaved = false } = {}): void {
    const options = this.#options
    const { ring, log, onKept } = this.#with
    this.#saves
      .run(async () => {
        const secret = this.#secret
        if (secret === null) return
        if (!isSaved) await replaceFile(options.file, encodeSealed(options, seal(options, secret, ring)))
        await onKept?.(secret)
      })
      .catch((err) =>
        log.warn({ err }, `the ${options.purpose} was not saved; it needs a leader after a restart`),
      )
  }
}
