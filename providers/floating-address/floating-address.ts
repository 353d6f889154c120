import type { Logger } from 'pino'
import { isConsensusError } from '../../consensus/errors.ts'
import { pause } from '../../runtime/wait.ts'
import { ConflictProbe } from './conflict-probe.ts'
import { KERNEL_LATE_MS, type KernelAddress, type PutOutcome } from './host-address.ts'
import { AddressError } from './ip.ts'
import { Lapses } from './lapses.ts'
import { LockLength, type LockLengthCollaborators, WATCHDOG_EARLY_MS } from './lock-length.ts'

/**
 * The TTL holds a lifetime, the kernel's lateness, and 700 ms each for the answer to the renewal and the run of `ip`. The holder
 * gives back what it has not used of those. When a renewal is due, the address has 1.25 s left, which is enough for an election.
 */
export const LOCK_TIMES = { ttlMs: 4500, renewMs: 600 } as const
/** The lease ends a second before a long lock, so that the successor is chosen and has probed by then. */
export const LEASE_TIMES = { ttlMs: 2000, renewMs: 400 } as const
/** A host has the address for this long without the lease, so that visitors are served while the lease is between two holders. */
const LINGER_MS = 2000
/** Pauses between announcements. Linux ignores a second change of a neighbour within a second. */
const ANNOUNCE_PAUSES_MS = [1100, 1100, 3000]
/** Later announcements reach neighbours that were cut off during the move. */
const ANNOUNCE_EVERY_MS = 10_000
const INSPECT_MS = 5000
const RETRY_MS = 50
/** For how long after the address was last prolonged a host tries again, before it leaves the address to others. */
const RETRY_FOR_MS: Readonly<Record<AddressError['code'], number>> = {
  ADDRESS_FAILED: 0,
  // systemd-networkd and NetworkManager remove all addresses for a moment when they set an interface up anew.
  ADDRESS_NO_NETWORK: 1500,
  ADDRESS_TOO_SLOW: 5000,
}

/** What this provider needs of `consensus/leases/address-lock.ts`, which describes it. */
interface Lock {
  readonly heldForMs: number
  readonly renewInMs: number
  readonly expiredHolder: string | null
  look(): Promise<{ leaseHolder: string | null; lock: 'own' | 'other' | 'released' | 'free' }>
  keep(signal: AbortSignal): Promise<void>
  acquire(signal: AbortSignal): Promise<void>
  renewFor(forMs: number, timeoutMs: number): Promise<void>
  makeDue(): void
  markInUse(): void
  endIn(leftMs: number): void
  release(wasInUse: boolean): Promise<void>
  abandon(): void
  watch(listener: () => void): () => void
}

interface FloatingAddressCollaborators extends LockLengthCollaborators {
  readonly lock: Lock
  readonly host: Pick<KernelAddress, keyof KernelAddress>
  readonly leases: { holds(name: string): boolean; onChange(listener: () => void): () => void }
  /** Whether this node would get the lease if the named node were gone. */
  readonly succeeds: (holder: string) => boolean
  readonly log: Logger
}

/**
 * Keeps an address on this host while this node holds its lease. Two rules make sure that no two hosts have it: the kernel or
 * the watchdog removes it before the lock can expire, and the lock is released only after the address was removed.
 */
export class FloatingAddress {
  readonly lapses: Lapses
  readonly #node: string
  readonly #address: string
  readonly #lease: string
  readonly #with: FloatingAddressCollaborators
  readonly #probe: ConflictProbe
  #length: LockLength
  /** `taking`: waits for the lock and the probe. `having`: the kernel may have the address. */
  #phase: 'idle' | 'taking' | 'having' = 'idle'
  #problem: string | null = null
  #toldStranger: string | null = null
  #inspectAt = 0
  #leaseSeenAt = 0
  #wasLockedByOther = false
  /** The node whose lock has expired, and until when this node takes its place without the lease. */
  #replaces: { readonly holder: string; readonly until: number } | null = null
  #putAt = 0
  #announced = 0
  #announceAt = 0
  #announcing: Promise<void> = Promise.resolve()
  #stopBy: number | null = null
  #wake = new AbortController()
  #running: Promise<void> | null = null

  constructor(
    options: { readonly node: string; readonly address: string; readonly lease: string },
    collaborators: FloatingAddressCollaborators,
  ) {
    this.#node = options.node
    this.#address = options.address
    this.#lease = options.lease
    this.#with = collaborators
    this.lapses = new Lapses(collaborators.now)
    const done = (): void => this.#wake.abort()
    this.#length = new LockLength(collaborators)
    collaborators.watchdog.onEnd(done)
    this.#probe = new ConflictProbe({ ...collaborators, done, failed: (error) => this.#failed(error) })
  }

  /** How the address stands on this host. `note` explains `unable` and `conflict`. */
  status(): { state: 'here' | 'standby' | 'unable' | 'conflict'; note: string | null } {
    const { stranger } = this.#probe
    if (this.#problem !== null) return { state: 'unable', note: this.#problem }
    if (stranger !== null)
      return { state: 'conflict', note: `${stranger} already answers for ${this.#address}` }
    return { state: this.#phase === 'having' && this.#announced > 0 ? 'here' : 'standby', note: null }
  }

  /** Resolves when it is known whether this host can take the address. */
  async start(): Promise<void> {
    await this.#inspect().catch((error: unknown) => this.#failed(error))
    this.#running = this.#run()
  }

  /** Waits a moment for another node to get the lease, which the caller gives back, and then hands the address over. */
  async stop(): Promise<void> {
    this.#stopBy ??= this.#with.now() + LINGER_MS
    this.#wake.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const wake = (): void => this.#wake.abort()
    const stops = [this.#with.lock.watch(wake), this.#with.leases.onChange(wake)]
    while (this.#stopBy === null || this.#phase !== 'idle') {
      this.#wake = new AbortController()
      const waitMs = await this.#step().catch((error: unknown) => {
        this.#failed(error)
        return RETRY_MS
      })
      await pause(waitMs, this.#wake.signal)
    }
    for (const stop of stops) stop()
  }

  /** One round. Answers after how many milliseconds the next one is due. */
  async #step(): Promise<number> {
    const { lock, now } = this.#with
    const { leaseHolder, lock: state } = await lock.look()
    this.#notice(state)
    if (!this.#isWanted(leaseHolder)) {
      if (this.#phase !== 'idle') await this.#leave()
      else if (now() >= this.#inspectAt) await this.#inspect()
      return this.#stopBy === null ? LOCK_TIMES.renewMs : 0
    }
    // A machine that slept wakes up with the address, because the kernel's clock slept too.
    if (this.#phase === 'having' && this.#length.isOver) await this.#remove()
    if (this.#phase === 'idle') this.#phase = 'taking'
    // Visitors are waiting, so the probe runs while this node gets its session and the lock.
    if (this.#phase === 'taking' && lock.expiredHolder !== null && !this.#probe.isClear)
      this.#probe.run(false)
    const { endsAt } = this.#with.host
    const outcome = (await this.#length.prolongShortly()) ?? (await this.#keep())
    if (outcome !== null) this.#prolonged(outcome, endsAt)
    // A timer may fire early, and a round in which no renewal is due yet would put it off by a run of `ip`.
    return Math.ceil(lock.renewInMs) + 1
  }

  /** Takes the lock or renews it in full, and prolongs the address. Returns null while this host may not have it. */
  async #keep(): Promise<PutOutcome | null> {
    const signal = AbortSignal.timeout(LOCK_TIMES.ttlMs)
    await this.#with.lock.keep(signal)
    if (this.#phase === 'taking') await this.#take(signal)
    return this.#phase === 'having' ? this.#length.prolong() : null
  }

  #isWanted(leaseHolder: string | null): boolean {
    const { leases, hasSuccessor, now } = this.#with
    if (this.#problem !== null || (this.#stopBy !== null && now() >= this.#stopBy)) return false
    if (leaseHolder === this.#node) {
      this.#leaseSeenAt = now()
      return this.#phase !== 'idle' || leases.holds(this.#lease)
    }
    // A short lock can expire before the lease. The lock alone keeps two hosts apart, so the successor need not wait for both.
    const { holder, until = 0 } = this.#replaces ?? {}
    if (this.#stopBy === null && now() < until && [null, holder].includes(leaseHolder)) return true
    const isBetweenHolders = leaseHolder === null && now() - this.#leaseSeenAt < LINGER_MS
    return this.#phase === 'having' && isBetweenHolders && (this.#stopBy === null || hasSuccessor())
  }

  #notice(state: 'own' | 'other' | 'released' | 'free'): void {
    const { lock, succeeds, now } = this.#with
    const holder = lock.expiredHolder
    if (holder !== null && this.#wasLockedByOther) {
      this.#probe.expired()
      this.#replaces = succeeds(holder) ? { holder, until: now() + LINGER_MS } : null
    }
    if (state === 'released' && this.#wasLockedByOther) this.#probe.handedOver()
    this.#wasLockedByOther = state === 'other'
  }

  async #take(signal: AbortSignal): Promise<void> {
    const { lock, log, now } = this.#with
    const { lock: state } = await lock.look()
    this.#notice(state)
    if (lock.heldForMs > KERNEL_LATE_MS && this.#probe.isClear) {
      this.#phase = 'having'
      this.#putAt = now()
      this.#announced = 0
    } else if (state === 'own' || state === 'other') this.#probe.run(state === 'own')
    else await lock.acquire(signal)
    const { stranger: mac } = this.#probe
    if (mac !== null && mac !== this.#toldStranger)
      log.error(
        { address: this.#address, mac },
        'another host answers for the floating address; it is not taken',
      )
    this.#toldStranger = mac
  }

  /** Notes a lapse, and announces the address if that is due. `endsAt` is the end of the previous lifetime. */
  #prolonged(outcome: PutOutcome, endsAt: number): void {
    const { host, lock, log, now } = this.#with
    const address = this.#address
    this.#putAt = now()
    if (outcome === 'kept') lock.markInUse()
    if (outcome !== 'kept' && this.#announced > 0) {
      this.lapses.add(now() >= endsAt - WATCHDOG_EARLY_MS)
      log.info(
        { address },
        'the floating address was gone: a renewal came late, or another program removed it',
      )
    }
    if (outcome !== 'kept') this.#announced = 0
    if (outcome === 'absent' || (this.#announced > 0 && now() < this.#announceAt)) return
    if (this.#announced === 0) log.info({ address }, 'this host has the floating address')
    const pauseMs = ANNOUNCE_PAUSES_MS[this.#announced++]
    this.#announceAt = now() + (pauseMs ?? ANNOUNCE_EVERY_MS)
    this.#announcing = host
      .announce(pauseMs !== undefined)
      .catch((err: unknown) => log.warn({ address, err }, 'the floating address could not be announced'))
  }

  async #leave(): Promise<void> {
    const had = this.#phase === 'having'
    if (had) await this.#remove()
    await this.#with.lock.release(had)
    await Promise.all([this.#probe.reset(), this.#announcing])
    // The fault that has cost this host the address is over when it gets the address again.
    this.#length = new LockLength(this.#with)
    this.#phase = 'idle'
  }

  /** Afterwards either the address is gone, or this node can no longer release the lock. */
  async #remove(): Promise<void> {
    const { host, lock, log, now } = this.#with
    const address = this.#address
    if (this.#announced > 0 && now() >= host.endsAt - WATCHDOG_EARLY_MS) this.lapses.add(true)
    try {
      await host.remove()
      this.#length.removed()
      log.info({ address }, 'this host gave the floating address up')
    } catch (err) {
      lock.abandon()
      log.warn(
        { address, err },
        'the floating address could not be removed; it moves when its lifetime is over',
      )
    }
    this.#phase = 'taking'
  }

  async #inspect(): Promise<void> {
    this.#inspectAt = this.#with.now() + INSPECT_MS
    await this.#with.host.inspect()
    this.#problem = null
  }

  #failed(err: unknown): void {
    const { log, now } = this.#with
    const address = this.#address
    const code = err instanceof AddressError ? err.code : 'ADDRESS_FAILED'
    const isPassing =
      this.#phase === 'having' ? now() - this.#putAt < RETRY_FOR_MS[code] : code === 'ADDRESS_TOO_SLOW'
    if (isConsensusError(err) || isPassing) {
      log.debug({ address, err }, 'the floating address could not be kept; trying again')
      return
    }
    const reason = (err as Error).message
    if (reason !== this.#problem) log.error({ address, reason }, 'this host cannot take the floating address')
    this.#problem = reason
    this.#inspectAt = now() + INSPECT_MS
  }
}
