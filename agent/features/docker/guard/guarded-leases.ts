import type { Logger } from 'pino'
import type { ConsensusClient, LeaseInfo } from '../../../../consensus/client.ts'
import { LeaseClaims, type LeaseClaimsOptions } from '../../../../consensus/leases/lease-claims.ts'
import type { DockerSource } from '../../../../providers/docker/source.ts'
import type { TimeLeft } from '../../../../providers/guard/deadlines.ts'
import { leaseIn } from '../../../../providers/guard/files.ts'
import type { Guard } from '../../../../providers/guard/guard.ts'
import type { LeaseTiming } from '../../../../providers/guard/timing.ts'
import type { Clock, Timers } from '../../../../runtime/clock.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { within } from '../../../../runtime/wait.ts'
import type { RenewalAccess } from './renewal-relay.ts'

const HEARTBEAT_WAIT_MS = 2_000

/** What the leases of projects and of run-once services work with. */
export interface GuardedCollaborators {
  readonly guard: Guard
  readonly source: Pick<DockerSource, 'fates' | 'standing' | 'onChange'>
  readonly client: ConsensusClient
  readonly clock: Clock & Timers
  readonly log: Logger
  /** Asked when a part is stopped: whether the agent may be back in a moment. Never rejects. */
  readonly mayReturn: () => Promise<boolean>
  /** Returns what the guard needs to renew a session by itself; null if it cannot. */
  readonly renewalAccess?: (session: string) => RenewalAccess | null
}

interface GuardedLeasesOptions
  extends Pick<LeaseClaimsOptions, 'node' | 'nodeId' | 'prefix' | 'rank' | 'mayHold'> {
  readonly timing: LeaseTiming
  /** The containers of a lease that lack its label (`GuardDeadline.containers`); null if they are not known now. */
  readonly containersOf: (name: string) => readonly string[] | null
}

/** Leases whose every confirmation moves a deadline of the guard. */
export class GuardedLeases {
  readonly claims: LeaseClaims
  /** The leases whose deadlines end now, although they are still renewed. */
  readonly surrendered = new Set<string>()
  readonly #options: GuardedLeasesOptions
  readonly #with: GuardedCollaborators
  readonly #listeners: Listeners
  /** The leases that were held at the last look. */
  #held: readonly string[] = []
  #unsubscribe: readonly (() => void)[] = []
  #told = ''

  constructor(options: GuardedLeasesOptions, collaborators: GuardedCollaborators) {
    const { guard, log } = collaborators
    const { timing, prefix } = options
    this.#options = options
    this.#with = collaborators
    this.#listeners = new Listeners((error) => log.error({ err: error }, 'a listener of leases failed'))
    const beforeReturn = (names: readonly string[]): Promise<void> => {
      for (const name of names)
        guard.deadlines.shorten(prefix + name, () => this.#left(this.claims.validForMs))
      return guard.deadlines.isEmpty ? Promise.resolve() : guard.write()
    }
    const safetyMs = timing.ttlMs - timing.validMs
    this.claims = new LeaseClaims({ ...options, ...timing, safetyMs, beforeReturn }, collaborators)
  }

  async start(): Promise<void> {
    const { guard, source } = this.#with
    this.surrendered.clear()
    this.#unsubscribe = [
      ...[this.claims, guard, source].map((each) => each.onChange(() => this.#follow())),
      guard.onChange(() => this.claims.reconsider()),
    ]
    await this.claims.start()
  }

  /**
   * Stops renewing. The guard ends what still runs under a lease that was not released.
   * @param keepMs such a lease then lasts this long instead of its TTL, with no later deadline
   */
  async stop(keepMs = 0): Promise<void> {
    this.#detach()
    if (keepMs > this.#options.timing.ttlMs) await this.claims.leave(keepMs)
    await this.claims.stop()
  }

  /** Whether the agent, which is stopping, can leave its copies to the guard. */
  async canLeave(): Promise<boolean> {
    // Before the leases are known, there may be copies from the run before.
    if (!this.claims.known) return !this.#with.guard.deadlines.isEmpty && this.#with.mayReturn()
    if (this.held().length === 0 || !(await this.#with.mayReturn())) return false
    const areCovered = (): boolean => this.held().every((name) => this.isCovered(name))
    if (areCovered() || this.#with.guard.deadlines.isEmpty) return areCovered()
    // An agent that has just started trusts the guard only after its next heartbeat.
    const { promise, resolve } = Promise.withResolvers<void>()
    const unsubscribe = this.onChange(() => {
      if (areCovered()) resolve()
    })
    await within(this.#with.clock, HEARTBEAT_WAIT_MS, promise, () => {}).finally(unsubscribe)
    return this.held().length > 0 && areCovered()
  }

  /** Stops, and keeps the leases for the time of a restart. The deadlines move only after the log has that. Never rejects. */
  async leave(): Promise<void> {
    const { guard, log } = this.#with
    const { prefix, timing } = this.#options
    if (this.held().length === 0) return this.stop()
    this.#detach()
    const absence = await this.claims.leave(timing.absenceMs)
    if (absence === null || absence.validForMs() === 0) return
    for (const name of absence.names)
      guard.deadlines.set(prefix + name, () => this.#left(absence.validForMs()), null)
    await guard
      .write()
      .catch((error: unknown) => log.warn({ err: error }, 'the guard was not told of the absence'))
    const leases = absence.names.map((name) => prefix + name)
    log.info(
      { leases },
      `the copies run on for ${timing.absenceMs / 1000} s, in which this agent may come back`,
    )
  }

  /** The leases on which this node may act. */
  held(): readonly string[] {
    return this.claims.list().flatMap(({ name, heldBySelf }) => (heldBySelf ? [name] : []))
  }

  /** Whether a guard is at work, and has a deadline for this lease that has not passed. */
  isCovered(name: string): boolean {
    const { guard } = this.#with
    return guard.isAtWork && guard.deadlines.covers(this.#options.prefix + name)
  }

  /** Whether only the guard's renewals keep a lease now. The agent then starts nothing, and leaves the stop to the guard. */
  isKeptByGuard(name: string): boolean {
    const { deadlines } = this.#with.guard
    return this.claims.validForMs === 0 && deadlines.isRenewedByGuard(this.#options.prefix + name)
  }

  /** Gives a lease back. None of its containers may run any more. */
  release(name: string): void {
    const wasHeld = this.claims.holds(name)
    this.claims.release(name)
    // Otherwise the deadline stays until it has passed.
    if (wasHeld) this.#with.guard.deadlines.delete(this.#options.prefix + name)
  }

  /** Ends the deadline of a lease now, and keeps it so until the lease is deleted from `surrendered`. */
  surrender(name: string): void {
    this.surrendered.add(name)
    this.#with.guard.deadlines.shorten(this.#options.prefix + name, () => this.#left(0))
    this.#follow()
  }

  /** Sets `heldBySelf` in a lease of the cluster's list if this node holds it, which the keeper does not know. */
  annotate(lease: LeaseInfo): LeaseInfo {
    const isOwn = (name: string) => lease.name === this.#options.prefix + encodeURIComponent(name)
    return this.held().some(isOwn) ? { ...lease, heldBySelf: true } : lease
  }

  /** Calls `listener` when any answer may have changed, and at least after each renewal. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  #follow(): void {
    const { guard, log } = this.#with
    const { prefix, timing, containersOf } = this.#options
    const held = this.held()
    const lapsed = this.#held.filter((name) => !held.includes(name))
    if (timing.validMs < timing.stopMs) for (const name of lapsed) guard.deadlines.onlyKill(prefix + name)
    this.#held = held
    guard.need(prefix, held.length > 0)
    const kept = held.filter((name) => !this.surrendered.has(name))
    // While the session is not valid here, the agent does not know what it holds, and the guard's last order stays.
    if (this.claims.known && this.claims.validForMs > 0) this.#entrust(kept)
    for (const name of kept)
      guard.deadlines.set(
        prefix + name,
        () => this.#left(this.claims.validForMs),
        containersOf(name),
        this.#idsOf(name),
      )
    this.#tell()
    if (held.length + lapsed.length === 0 || guard.deadlines.isEmpty) return
    guard.write().then(
      () => this.#told === this.#covered() || this.#tell(),
      (error: unknown) => log.debug({ err: error }, 'the deadlines of the guard were not written'),
    )
  }

  /** Lets the guard renew these leases if this agent falls silent. */
  #entrust(names: readonly string[]): void {
    const { guard, renewalAccess } = this.#with
    const { prefix, timing } = this.#options
    const { stopMs, killMs, guardRenews } = timing
    const { session } = this.claims
    if (guardRenews === undefined) return
    const access = session !== null && names.length > 0 && renewalAccess?.(session)
    const leases = names.map((name) => prefix + name)
    guard.deadlines.entrust(
      access ? { session, leases, ...access, stopMs, killMs, ...guardRenews } : undefined,
    )
  }

  /** Returns the ids of the containers that have the label of a lease; undefined if the engine cannot tell. */
  #idsOf(name: string): string[] | undefined {
    const { source } = this.#with
    if (!source.standing.connected) return undefined
    return source
      .fates()
      .flatMap(({ translation: { container } }) =>
        leaseIn(container.labels) === this.#options.prefix + name ? container.id : [],
      )
  }

  #covered(): string {
    return JSON.stringify(this.#held.filter((name) => this.isCovered(name)))
  }

  #tell(): void {
    this.#told = this.#covered()
    this.#listeners.notify()
  }

  #left(validForMs: number): TimeLeft {
    // 0 stands for any time in the past.
    if (validForMs === 0) return { stopInMs: 0, killInMs: 0 }
    const { validMs, stopMs, killMs } = this.#options.timing
    return { stopInMs: validForMs + stopMs - validMs, killInMs: validForMs + killMs - validMs }
  }

  #detach(): void {
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
    this.#held = []
    this.#entrust([])
    this.#with.guard.need(this.#options.prefix, false)
  }
}
