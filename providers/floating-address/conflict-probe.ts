import type { KernelAddress } from './host-address.ts'
import { OVERRUN_MS } from './lock-length.ts'

/** For how long it counts that nobody else had the address. */
const FRESH_MS = 1000
/** After a conflict, so many probes in a row must go unanswered: a device that sleeps misses some. */
const SILENT_AFTER_CONFLICT = 4
const CONFLICT_PAUSE_MS = 750

interface ConflictProbeCollaborators {
  readonly host: Pick<KernelAddress, 'whoAnswers'>
  /** A monotonic clock in milliseconds. */
  readonly now: () => number
  /** A probe has ended. */
  readonly done: () => void
  readonly failed: (error: unknown) => void
}

/** Finds out whether another host answers for an address. It probes in the background, so that the wait for the lock is used. */
export class ConflictProbe {
  readonly #with: ConflictProbeCollaborators
  #running: Promise<void> | null = null
  #clearUntil = Number.NEGATIVE_INFINITY
  #notBefore = Number.NEGATIVE_INFINITY
  #stranger: string | null = null
  #silent = 0
  /** Until then, the kernel of a holder whose lock has expired may still have the address. */
  #overrunUntil = Number.NEGATIVE_INFINITY
  #hasOverrun = false
  /** Makes the running probe a brief one. */
  #hurry = new AbortController()

  constructor(collaborators: ConflictProbeCollaborators) {
    this.#with = collaborators
  }

  /** MAC address of the host that answers although this node has the lock; null if there is none. */
  get stranger(): string | null {
    return this.#stranger
  }

  /** Whether nobody else had the address a moment ago. */
  get isClear(): boolean {
    const now = this.#with.now()
    if (this.#hasOverrun && now < this.#overrunUntil) return false
    return this.#stranger === null && now < this.#clearUntil
  }

  /** Another node has just removed the address, which is as good as a probe. */
  handedOver(): void {
    this.#clearUntil = this.#with.now() + FRESH_MS
  }

  /**
   * The lock of a host that had the address has just expired, so a brief probe for that host is enough. If it answers, its watchdog
   * has failed. That is no conflict, but the address is not clear before its kernel has had its whole time.
   */
  expired(): void {
    this.#overrunUntil = this.#with.now() + OVERRUN_MS
    this.#hasOverrun = false
    this.#hurry.abort()
  }

  /** Starts a probe, unless one runs or it is too early. Without the lock an answer is no conflict: it is the holder before. */
  run(hasLock: boolean): void {
    if (this.#running !== null || this.#with.now() < this.#notBefore) return
    this.#running = this.#probe(hasLock)
      .catch(this.#with.failed)
      .finally(() => {
        this.#running = null
        this.#with.done()
      })
  }

  /** Waits for a running probe and forgets all findings. */
  async reset(): Promise<void> {
    await this.#running
    this.#stranger = null
    this.#clearUntil = Number.NEGATIVE_INFINITY
  }

  async #probe(hasLock: boolean): Promise<void> {
    const { host, now } = this.#with
    this.#notBefore = now() + CONFLICT_PAUSE_MS
    const before = this.#clearUntil
    const isForHolder = now() < this.#overrunUntil
    this.#hurry = new AbortController()
    if (isForHolder) this.#hurry.abort()
    const mac = await host.whoAnswers(this.#hurry.signal)
    if (mac !== null && isForHolder) this.#hasOverrun = true
    this.#silent = mac === null ? this.#silent + 1 : 0
    if (mac === null) this.#clearUntil = now() + FRESH_MS
    // A handover during the probe is newer than its answer.
    else if (this.#clearUntil === before) this.#clearUntil = Number.NEGATIVE_INFINITY
    if (mac !== null && hasLock && !isForHolder) this.#stranger = mac
    if (this.#silent >= SILENT_AFTER_CONFLICT) this.#stranger = null
    if (this.#stranger === null) this.#notBefore = Number.NEGATIVE_INFINITY
  }
}
