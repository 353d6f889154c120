import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { ConsensusClient, StateView } from '../client.ts'
import { ADDRESS_PREFIX, LEASE_PREFIX, textToKey } from '../state/keys.ts'
import { LeaseSession } from './lease-session.ts'

interface AddressLockOptions {
  readonly node: string
  readonly address: string
  /** Name of the lease whose holder should have the address. */
  readonly lease: string
  /** The lock of a silent node is free after this time. */
  readonly ttlMs: number
  readonly renewMs: number
  /** See `RenewOptions`. Set it for one address of the cluster. */
  readonly hurriesElection: boolean
}

/**
 * The lock on a floating address. A lease says which node should have the address; this lock says which node may still have it.
 * A lease moves sooner than the kernel takes an address away. This lock has a session of its own that the API
 * refuses to destroy. So it ends in two ways only: its holder has removed the address, or the time has passed that the holder counts on.
 */
export class AddressLock {
  readonly #options: AddressLockOptions
  readonly #client: ConsensusClient
  readonly #session: LeaseSession
  readonly #key: string
  readonly #leaseKey: string
  /** The session that has the lock, as of the last look at the state. */
  #lockedBy: string | null = null

  constructor(
    options: AddressLockOptions,
    collaborators: { client: ConsensusClient; clock: Clock; log: Logger },
  ) {
    const { node, address, lease, ttlMs, renewMs, hurriesElection } = options
    this.#options = options
    this.#client = collaborators.client
    this.#key = textToKey(ADDRESS_PREFIX + address)
    this.#leaseKey = textToKey(LEASE_PREFIX + lease)
    // The session is named like its key: that is how the API knows it, even before it has the lock.
    this.#session = new LeaseSession(
      {
        node,
        name: this.#key,
        ttlMs,
        renewMs,
        safetyMs: 0,
        behavior: 'release',
        lockDelayMs: 0,
        urgency: { relayed: true, hurriesElection },
        endsEarly: true,
      },
      collaborators,
    )
  }

  /** Milliseconds in which no other node can get the lock; 0 if this node does not have it. No margin is taken off. */
  get heldForMs(): number {
    return this.#lockedBy === this.#session.id ? this.#session.validForMs : 0
  }

  /** Milliseconds until `keep` is due. */
  get renewInMs(): number {
    return this.#session.renewInMs
  }

  /** Who holds the lease, and how the lock stands, in this node's state. */
  async look(): Promise<{ leaseHolder: string | null; lock: 'own' | 'other' | 'released' | 'free' }> {
    const { view } = await this.#client.read('stale')
    const entry = view.kvGet(this.#key)
    const leaseHolder = holderOf(view, this.#leaseKey)
    this.#lockedBy = entry?.session ?? null
    if (this.#lockedBy === null) return { leaseHolder, lock: entry?.value.length === 0 ? 'released' : 'free' }
    return { leaseHolder, lock: this.#lockedBy === this.#session.id ? 'own' : 'other' }
  }

  /** Creates the session, or renews it if that is due. @throws ConsensusError */
  async keep(signal: AbortSignal): Promise<void> {
    await this.#session.keep(signal)
  }

  /** The address is surely gone in `leftMs`, so the lock may end then, unless it is renewed. `heldForMs` follows at once. */
  endIn(leftMs: number): void {
    this.#session.endIn(leftMs)
  }

  /** Takes the lock if it is free; `look` says whether that worked. @throws ConsensusError */
  async acquire(signal: AbortSignal): Promise<void> {
    const session = this.#session.id
    if (session === null) return
    const write = { key: this.#key, value: new TextEncoder().encode(this.#options.node), flags: 0n, session }
    await this.#client.propose({ type: 'kv.acquire', ...write }, this.#session.callOptions(signal))
  }

  /** Frees the lock at once. The address must be gone. `wasInUse`: no stranger had it. Never rejects. */
  async release(wasInUse: boolean): Promise<void> {
    const session = this.#session.id
    if (session !== null && wasInUse) {
      const write = { key: this.#key, value: new Uint8Array(), flags: 0n, session }
      // If this fails, the end of the session frees the lock.
      await this.#client.propose({ type: 'kv.release', ...write }, { timeoutMs: 1000 }).catch(() => {})
    }
    await this.#session.end()
  }

  /** Stops renewing: the lock is free when its time is over. */
  abandon(): void {
    this.#session.forget()
  }

  /** Calls `listener` after each change of the lock or the lease. Returns a function that stops it. */
  watch(listener: () => void): () => void {
    const stops = [this.#key, this.#leaseKey].map((key) => this.#client.watch({ kind: 'key', key }, listener))
    return () => {
      for (const stop of stops) stop()
    }
  }
}

function holderOf(view: StateView, key: string): string | null {
  return view.session(view.kvGet(key)?.session ?? '')?.node ?? null
}
