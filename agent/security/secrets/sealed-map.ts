import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type {
  CallOptions,
  ConsensusClient,
  KvEntry,
  KvOperation,
  StateView,
} from '../../../consensus/client.ts'
import { Follower } from '../../../consensus/records/follower.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { Loop } from '../../../runtime/loop.ts'
import { COPIES_FILE, kindOf, nameOf, SECRETS_PREFIX } from './names.ts'
import { decodeSealed, encodeSealed, keyVersionOf, type Sealed, type Secret, seal, unseal } from './seal.ts'

interface SealedMapCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'watch' | 'status'>
  readonly ring: Pick<RingStore, 'ring' | 'keys' | 'onChange' | 'beforeRemoval'>
  readonly log: Logger
}

/** A key of the store, and what this node makes of it. */
interface Stored {
  readonly entry: KvEntry
  readonly sealed: Sealed | null
  /** The cluster key that has opened it, which may be gone by now; null if none has. */
  readonly openedBy: Uint8Array | null
}

const RESEAL_BATCH = 32
/** A batch ends once it has so many characters: the files of a project are a thousand times as long as a private key. */
const RESEAL_CHARS = 512 * 1024
/** After a change of keys the other nodes leave the work to the leader, until it gets nothing done for one to two times this long. */
const PATIENCE_MS = 1000

/**
 * The secrets of the features, by name. Each lies in a key of the replicated state, encrypted with the primary cluster key, and is
 * encrypted anew when that changes. Each node also keeps encrypted copies in `secrets.json`. With them it starts without a quorum,
 * and it repairs what a quick change of keys has left unreadable in the store.
 */
export class SealedMap {
  readonly #with: SealedMapCollaborators
  readonly #file: KeptFile
  readonly #follower: Follower
  readonly #resealing: Loop
  readonly #listeners = new Listeners<[ReadonlySet<string>]>()
  readonly #values = new Map<string, Secret>()
  readonly #locked = new Set<string>()
  #stored = new Map<string, Stored>()
  #isKnown = false
  /** How many secrets were outdated when this node last began to wait for another one; null while it does not wait. */
  #awaited: number | null = null
  #stops: readonly (() => void)[] = []

  constructor({ dataDir }: { readonly dataDir: string }, collaborators: SealedMapCollaborators) {
    this.#with = collaborators
    const { client, ring, log } = collaborators
    this.#file = new KeptFile({ path: join(dataDir, COPIES_FILE), throttleMs: 0 }, { log })
    this.#follower = new Follower(
      // A stale read would show replaced secrets while the log is replayed.
      { selector: { kind: 'prefix', prefix: SECRETS_PREFIX }, consistency: 'default' },
      { client, log, take: (view) => this.#take(view), alsoOn: (wake) => ring.onChange(wake) },
    )
    this.#resealing = new Loop(
      { retryMs: PATIENCE_MS },
      {
        step: (signal) => this.#reseal({ signal }),
        failed: (err) => log.debug({ err }, 'cannot encrypt the secrets with the new key yet'),
      },
    )
  }

  /** Where no key of this node opens the stored value, this is the last one that it could read. */
  get values(): ReadonlyMap<string, Secret> {
    return this.#values
  }

  /** The names of the secrets that no key of this node opens, and of which it has no copy. */
  get locked(): ReadonlySet<string> {
    return this.#locked
  }

  /** False until this node has read the secrets from a leader, in this run or an earlier one. */
  get isKnown(): boolean {
    return this.#isKnown
  }

  /** Whether this node has a cluster key, which `storing` needs. */
  get canStore(): boolean {
    return this.#with.ring.keys().length > 0
  }

  /** Tells `listener` the names whose values have changed. Returns the function that ends the subscription. */
  onChange(listener: (names: ReadonlySet<string>) => void): () => void {
    return this.#listeners.add(listener)
  }

  /** The operation of a `kv.txn` that adds or replaces a secret. @throws Error if this node has no cluster key */
  storing(name: string, secret: Secret): KvOperation & { readonly verb: 'set' } {
    const kind = kindOf(name)
    return {
      verb: 'set',
      key: kind.key,
      value: encodeSealed(kind, seal(kind, secret, this.#with.ring)),
      flags: 0n,
    }
  }

  /** The operation of a `kv.txn` that removes a secret. */
  removing(name: string): KvOperation {
    return { verb: 'delete', key: kindOf(name).key }
  }

  /** Resolves when `values` shows every write that has ended. @throws ConsensusError as `read` */
  refresh(call: CallOptions): Promise<void> {
    return this.#follower.refresh('consistent', call)
  }

  /** Reads the copies of this node. Call it before the keyring starts, which may remove the key that opens them. */
  async open(): Promise<void> {
    const { ring } = this.#with
    await this.#file.load((text) => {
      for (const [name, sealed] of JSON.parse(text) as readonly [string, Sealed | null][]) {
        const secret = unseal(kindOf(name), sealed, ring.keys())
        if (secret === null) this.#locked.add(name)
        else this.#values.set(name, secret)
      }
      this.#isKnown = true
    }, 'the copies of the secrets are damaged; this node gets them again from a leader')
    this.#listeners.notify(new Set(this.#values.keys()))
    this.#stops = [
      ring.onChange(() => this.#save()),
      // The store takes longer to leave the old key, and needs a quorum for it. Until then only the copies survive a crash.
      ring.beforeRemoval(async () => {
        if (this.#values.size > 0) await this.#file.flush()
      }),
    ]
  }

  /** Begins to follow the store, and waits for no leader. Consensus must be running. */
  start(): Promise<void> {
    this.#resealing.start()
    return this.#follower.start()
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop()
    await Promise.all([this.#follower.stop(), this.#resealing.stop()])
    await this.#file.flush().catch(() => {
      // The file has logged why.
    })
  }

  #take(view: StateView): void {
    const changed = new Set<string>()
    const stored = new Map(
      view.kvList(SECRETS_PREFIX).map((entry) => [nameOf(entry.key), this.#read(entry, changed)]),
    )
    for (const name of [...this.#values.keys()].filter((name) => !stored.has(name))) {
      this.#values.delete(name)
      changed.add(name)
    }
    this.#stored = stored
    const locked = [...stored.keys()].filter((name) => !this.#values.has(name))
    const isNews = !this.#isKnown || changed.size > 0 || !isDeepStrictEqual(new Set(locked), this.#locked)
    this.#locked.clear()
    for (const name of locked) this.#locked.add(name)
    this.#isKnown = true
    if (isNews) this.#save()
    if (this.#awaited === null) this.#resealing.wake()
    if (changed.size > 0) this.#listeners.notify(changed)
  }

  /** Decrypts only what is new, and takes it over into `values`. */
  #read(entry: KvEntry, changed: Set<string>): Stored {
    const name = nameOf(entry.key)
    const before = this.#stored.get(name)
    if (before?.openedBy && Buffer.compare(before.entry.value, entry.value) === 0) return { ...before, entry }
    const kind = kindOf(name)
    const sealed = decodeSealed(kind, entry.value)
    for (const clusterKey of this.#with.ring.keys()) {
      const secret = unseal(kind, sealed, [clusterKey])
      if (secret === null) continue
      if (!isDeepStrictEqual(secret, this.#values.get(name))) {
        this.#values.set(name, secret)
        changed.add(name)
      }
      return { entry, sealed, openedBy: clusterKey }
    }
    return { entry, sealed, openedBy: null }
  }

  /** Stores some of the secrets that the primary key has not encrypted. Answers when to go on, in milliseconds. */
  async #reseal(call: CallOptions): Promise<number> {
    const { client } = this.#with
    const due = this.#outdated()
    if (due.length === 0) {
      this.#awaited = null
      return Number.POSITIVE_INFINITY
    }
    // A batch that loses the race still goes through the log to every node.
    if (due.length < (this.#awaited ?? Number.POSITIVE_INFINITY) && client.status().role !== 'leader') {
      this.#awaited = due.length
      return PATIENCE_MS * (1 + Math.random())
    }
    const operations: KvOperation[] = []
    let chars = 0
    for (const { name, secret, index } of due.slice(0, RESEAL_BATCH)) {
      operations.push({ ...this.storing(name, secret), verb: 'cas', index })
      chars += secret.text.length
      if (chars >= RESEAL_CHARS) break
    }
    const { ok } = await client.propose({ type: 'kv.txn', operations }, call)
    // Whoever has won a batch goes on, and the others wait again.
    this.#awaited = ok ? 0 : null
    await this.refresh(call)
    return 0
  }

  #outdated(): readonly { readonly name: string; readonly secret: Secret; readonly index: number }[] {
    const version = keyVersionOf(this.#with.ring)
    const keys = this.#with.ring.keys()
    return [...this.#stored].flatMap(([name, { entry, sealed, openedBy }]) => {
      const secret = this.#values.get(name)
      if (secret === undefined || secret.label !== sealed?.label) return []
      // A later version comes from a node whose keyring is ahead of this one, or from a keyring that has begun again.
      const isOutdated =
        openedBy === null
          ? sealed.keyVersion <= version
          : sealed.keyVersion < version || keys.every((key) => Buffer.compare(key, openedBy) !== 0)
      return isOutdated ? [{ name, secret, index: entry.modifyIndex }] : []
    })
  }

  #save(): void {
    if (!this.#isKnown) return
    this.#file.save(() =>
      JSON.stringify([
        ...[...this.#values].map(([name, secret]) => [name, seal(kindOf(name), secret, this.#with.ring)]),
        ...[...this.#locked].map((name) => [name, null]),
      ]),
    )
  }
}
