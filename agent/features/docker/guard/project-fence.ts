import type { LeaseInfo } from '../../../../consensus/client.ts'
import type { Container } from '../../../../providers/docker/engine/container.ts'
import { stopMs } from '../../../../providers/docker/stops.ts'
import { SILENT_MS } from '../../../../providers/guard/deadlines.ts'
import type { Fence, Surrender } from '../../../../providers/guard/fence.ts'
import { LEASE_LABEL, leaseIn, OPTIONAL_LEASE_LABEL } from '../../../../providers/guard/files.ts'
import { PROJECT_LEASES } from '../../../../providers/guard/lease-names.ts'
import { type LeaseTiming, PROJECT_TIMING } from '../../../../providers/guard/timing.ts'
import type { Timer } from '../../../../runtime/clock.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { within } from '../../../../runtime/wait.ts'
import { type GuardedCollaborators, GuardedLeases } from './guarded-leases.ts'

type FenceStanding = ReturnType<Fence['standing']>

/** The user of the guard that stands for the claims of projects. */
export const PROJECT_CLAIMS = 'projects'
const EXPECTED_CLAIMS = 'expected projects'
/** How long an agent that ends for good waits for its copies to stop, and how much of that they get before the kill. */
const HAND_OVER_MS = 6_000
const HAND_OVER_GRACE_SECONDS = 4
/** Twice the time that systemd gives a unit to stop. */
const SHUTDOWN_MS_MAX = 180_000
/** Deadlines pass without an event. */
const LOOK_MS = 500

/** The fence of projects. A host takes a lease only while its guard is at work. */
export class ProjectFence implements Fence {
  readonly #timing: LeaseTiming
  readonly #with: GuardedCollaborators
  readonly #leases: GuardedLeases
  readonly #listeners: Listeners
  /** The names whose containers may have been started since their last release. */
  readonly #granted = new Set<string>()
  #wanted: ReadonlySet<string> = new Set()
  /** `away`: not started yet, or about to restart. `over`: it ends for good, or yields to another cluster. */
  #phase: 'away' | 'running' | 'over' = 'away'
  #startedAtMs = 0
  #stopping: Promise<void> | null = null
  #released = (): void => {}
  #timer: Timer | null = null
  #told = ''

  constructor(
    {
      timing = PROJECT_TIMING,
      ...identity
    }: { readonly node: string; readonly nodeId: string; readonly timing?: LeaseTiming },
    collaborators: GuardedCollaborators,
  ) {
    const { guard, log } = collaborators
    this.#timing = timing
    this.#with = collaborators
    this.#listeners = new Listeners((error) => log.error({ err: error }, 'a listener of the fence failed'))
    const rules = { rank: () => 0, mayHold: () => guard.isAtWork, containersOf: () => [] }
    this.#leases = new GuardedLeases({ ...identity, ...rules, prefix: PROJECT_LEASES, timing }, collaborators)
    this.#leases.onChange(() => this.#look())
  }

  async start(): Promise<void> {
    this.#phase = 'running'
    this.#stopping = null
    this.#startedAtMs = this.#with.clock.now()
    await this.#leases.start()
    this.claim(this.#wanted)
  }

  /** Leaves copies and leases alone if the agent may be back in a moment. Otherwise it has them stopped and released. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  claim(names: ReadonlySet<string>): void {
    this.#wanted = new Set(names)
    if (this.#phase !== 'running') return
    this.#with.guard.need(PROJECT_CLAIMS, names.size > 0)
    this.#leases.claims.claim(this.#wanted.difference(this.#leases.surrendered))
    this.#lookSoon()
  }

  expectClaim(isExpected: boolean): void {
    this.#with.guard.need(EXPECTED_CLAIMS, isExpected && this.#phase === 'running')
  }

  standing(name: string): FenceStanding {
    const standing = this.#standing(name)
    if (standing === 'may-run') this.#granted.add(name)
    return standing
  }

  note(name: string): string {
    const { guard, client } = this.#with
    const { claims } = this.#leases
    if (this.#phase !== 'running') return 'the agent starts or ends, or yields to another cluster'
    if (this.#leases.surrendered.has(name))
      return 'this host gives it up, because its Docker or its disk fails'
    if (guard.problem !== null) return `this host has no guard: ${guard.problem}`
    if (claims.holds(name))
      return this.#leases.isCovered(name) ? 'this node holds the lease' : 'it waits for the guard'
    if (this.#leases.isKeptByGuard(name)) return 'the guard keeps the lease until the agent has renewed it'
    if (client.status().leader === null) return 'the lease cannot be confirmed without a leader'
    if (!guard.isAtWork) return 'it waits for the guard'
    const holder = claims.get(name)?.holder
    return holder ? `${holder} holds the lease` : 'it waits for the lease'
  }

  get isGuardStarting(): boolean {
    const { guard, source } = this.#with
    const mayStart = source.standing.connected && (guard.problem === null || guard.isLate)
    return this.#phase === 'running' && !guard.isAtWork && mayStart
  }

  get graceSeconds(): number {
    const { killMs, validMs } = this.#timing
    return this.#phase === 'over' ? HAND_OVER_GRACE_SECONDS : Math.floor((killMs - validMs) / 1000)
  }

  labels(name: string, isOptional = false): Readonly<Record<string, string>> {
    return { [isOptional ? OPTIONAL_LEASE_LABEL : LEASE_LABEL]: PROJECT_LEASES + name }
  }

  release(name: string): void {
    this.#granted.delete(name)
    if (this.#leases.surrendered.has(name)) return
    this.#leases.release(name)
    if (this.#leases.held().length === 0) this.#released()
  }

  surrender(name: string): Surrender {
    const leases = this.#leases
    leases.surrender(name)
    this.claim(this.#wanted)
    return {
      // The deadline stays, so that the guard also kills what the engine starts when it wakes up.
      release: () => leases.claims.release(name),
      end: () => {
        leases.surrendered.delete(name)
        this.claim(this.#wanted)
      },
    }
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  annotate(lease: LeaseInfo): LeaseInfo {
    return this.#leases.annotate(lease)
  }

  #standing(name: string): FenceStanding {
    const { guard, clock } = this.#with
    const { claims } = this.#leases
    if (this.#phase !== 'running') return this.#phase === 'away' ? 'unknown' : 'must-stop'
    guard.deadlines.catchUp()
    if (!claims.known) {
      // The deadline from the run before holds, if there is a guard to keep it.
      const isNew = clock.now() - this.#startedAtMs < SILENT_MS
      return (guard.isAtWork ? this.#leases.isCovered(name) : isNew) ? 'unknown' : 'must-stop'
    }
    if (guard.isLost || this.#leases.surrendered.has(name)) return 'must-stop'
    if (!claims.holds(name)) return this.#leases.isKeptByGuard(name) ? 'unknown' : 'must-stop'
    return this.#leases.isCovered(name) ? 'may-run' : 'unknown'
  }

  /** Tells the listeners of changes, and gives back a lease that arrived after its claim was withdrawn. */
  #look(): void {
    for (const name of this.#leases.held())
      if (!this.#wanted.has(name) && !this.#granted.has(name) && !this.#runs(name)) this.release(name)
    const names = [...new Set([...this.#wanted, ...this.#granted, ...this.#leases.held()])]
    const state = JSON.stringify([
      this.#phase,
      this.isGuardStarting,
      names.map((name) => [name, this.#standing(name), this.note(name)]),
    ])
    if (names.length > 0) this.#lookSoon()
    if (state === this.#told) return
    this.#told = state
    this.#listeners.notify()
  }

  #lookSoon(): void {
    if (this.#phase !== 'running') return
    this.#timer ??= this.#with.clock.after(LOOK_MS, () => {
      this.#timer = null
      this.#look()
    })
  }

  /** True also if the engine cannot tell. */
  #runs(name: string): boolean {
    return !this.#with.source.standing.connected || this.#containers(name).length > 0
  }

  /** Those that were up when the engine last told. */
  #containers(name: string): Container[] {
    return this.#with.source
      .fates()
      .map(({ translation }) => translation.container)
      .filter(
        ({ labels, state }) =>
          leaseIn(labels) === PROJECT_LEASES + name && state !== 'exited' && state !== 'created',
      )
  }

  async #stop(): Promise<void> {
    const { guard, clock } = this.#with
    const canLeave = await this.#leases.canLeave()
    this.#phase = canLeave ? 'away' : 'over'
    this.#timer?.cancel()
    this.#timer = null
    guard.need(PROJECT_CLAIMS, false)
    guard.need(EXPECTED_CLAIMS, false)
    if (canLeave) return this.#leases.leave()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#released = resolve
    this.#leases.claims.claim(new Set())
    this.#look()
    if (this.#leases.held().length > 0) await within(clock, HAND_OVER_MS, promise, () => {})
    // An engine that shuts down with its host takes no orders, ends the guard at once, and gives each copy its whole stop timeout.
    const left = this.#leases.held().flatMap((name) => this.#containers(name))
    await this.#leases.stop(Math.min(Math.max(0, ...left.map(stopMs)) - HAND_OVER_MS, SHUTDOWN_MS_MAX))
  }
}
