import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import { AUTHORITY_KEY, type CallOptions, type ConsensusClient } from '../../../consensus/client.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { parseSealed, seal, unseal } from '../secrets/seal.ts'
import type { KeyPair } from './certificate-files.ts'
import { makeAuthority } from './issue.ts'

interface AuthorityOptions {
  readonly cluster: string
  readonly dataDir: string
}

interface AuthorityCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'watch'>
  readonly ring: Pick<RingStore, 'ring' | 'keys' | 'onChange'>
  readonly wall: () => number
  readonly log: Logger
}

const SEALED_FILE = 'tls-ca.json'
const ROOT_FILE = 'tls-ca.pem'
const RETRY_MS = 250

/**
 * The certificate authority of the cluster. The first node that needs it makes it, and stores it encrypted with the primary
 * cluster key. Each node also keeps an encrypted copy in its data folder. With that copy it starts without a quorum, and it
 * repairs the store after a restore or a change of keys has left there what no key opens.
 */
export class ClusterAuthority {
  readonly #options: AuthorityOptions
  readonly #with: AuthorityCollaborators
  readonly #stopped = new AbortController()
  #stopListening: (() => void)[] = []
  #pair: KeyPair | null = null
  #isLocked = false
  #turn: Promise<void> = Promise.resolve()
  #saving: Promise<void> = Promise.resolve()
  #retry: NodeJS.Timeout | undefined

  constructor(options: AuthorityOptions, collaborators: AuthorityCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  /** The root and its key. @throws Error that says why this node does not have them */
  pair(): KeyPair {
    if (this.#pair !== null) return this.#pair
    throw new Error(
      this.#isLocked
        ? 'no cluster key of this node opens the stored authority; `constellation tls rotate` makes a new one'
        : 'this node gets the authority of the cluster once there is a leader',
    )
  }

  /** Reads the copy of this node. Call it before the keyring starts, which may remove the key that opens the copy. */
  async open(): Promise<void> {
    const { ring } = this.#with
    const kept = await readFile(join(this.#options.dataDir, SEALED_FILE)).catch(() => undefined)
    this.#pair = unseal(parseSealed(kept), ring.keys())
    const root = await readFile(join(this.#options.dataDir, ROOT_FILE), 'utf8').catch(() => undefined)
    if (root !== this.#pair?.cert) this.#saveCopy()
    this.#stopListening.push(ring.onChange(() => this.#saveCopy()))
  }

  /** Begins to follow the store. Consensus must be running. */
  async start(): Promise<void> {
    const { client, ring } = this.#with
    const follow = () => this.#follow()
    this.#stopListening.push(ring.onChange(follow), client.watch({ kind: 'key', key: AUTHORITY_KEY }, follow))
    follow()
  }

  async stop(): Promise<void> {
    this.#stopped.abort()
    for (const stop of this.#stopListening.splice(0)) stop()
    await this.#turn
    clearTimeout(this.#retry)
    await this.#saving
  }

  /** Replaces the authority on every node, and answers the new root. @throws ConsensusError */
  async rotate(options: CallOptions): Promise<string> {
    const pair = this.#make()
    await this.#store(pair, {}, options)
    this.#follow()
    await this.#turn
    return pair.cert
  }

  #follow(): void {
    this.#turn = this.#turn.then(async () => {
      clearTimeout(this.#retry)
      if (this.#stopped.signal.aborted) return
      try {
        await this.#reconcile({ signal: this.#stopped.signal })
      } catch (error) {
        this.#with.log.debug({ err: error }, 'the authority cannot be compared with the store yet')
        this.#retry = setTimeout(() => this.#follow(), RETRY_MS).unref()
      }
    })
  }

  /** Takes over the stored authority, or stores this node's. A write comes back through the watch. */
  async #reconcile(call: CallOptions): Promise<void> {
    const { client, ring, log } = this.#with
    // A stale read would show a replaced authority while the log is replayed.
    const entry = (await client.read('default', call)).view.kvGet(AUTHORITY_KEY)
    const sealed = parseSealed(entry?.value)
    const stored = unseal(sealed, ring.keys())
    if (stored !== null && stored.cert !== this.#pair?.cert) {
      this.#pair = stored
      log.info('this node uses a new certificate authority of the cluster')
      this.#saveCopy()
    }
    this.#isLocked = sealed !== null && this.#pair === null
    if (this.#isLocked) return
    // A later version comes from a node whose keyring is ahead of this one.
    const versionMin = this.#keyVersion() + (stored === null ? 1 : 0)
    if (sealed !== null && sealed.cert === this.#pair?.cert && sealed.keyVersion >= versionMin) return
    await this.#store(this.#pair ?? this.#make(), { cas: entry?.modifyIndex ?? 0 }, call)
  }

  async #store(pair: KeyPair, condition: { readonly cas?: number }, call: CallOptions): Promise<void> {
    const value = Buffer.from(this.#seal(pair))
    await this.#with.client.propose(
      { type: 'kv.set', key: AUTHORITY_KEY, value, flags: 0n, ...condition },
      call,
    )
  }

  #saveCopy(): void {
    const { dataDir } = this.#options
    this.#saving = this.#saving
      .then(async () => {
        if (this.#pair === null) return
        await replaceFile(join(dataDir, SEALED_FILE), this.#seal(this.#pair))
        await replaceFile(join(dataDir, ROOT_FILE), this.#pair.cert)
      })
      .catch((err) =>
        this.#with.log.warn({ err }, 'the authority was not saved; HTTPS needs a leader after a restart'),
      )
  }

  #make(): KeyPair {
    return makeAuthority(this.#options.cluster, this.#with.wall())
  }

  #seal(pair: KeyPair): string {
    const [primary] = this.#with.ring.keys()
    if (primary === undefined) throw new Error('the authority needs a cluster key')
    return seal(pair, primary, this.#keyVersion())
  }

  #keyVersion(): number {
    return this.#with.ring.ring?.primary.version ?? 0
  }
}
