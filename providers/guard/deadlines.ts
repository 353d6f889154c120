import { chmod, mkdir, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { syncPath } from '../../runtime/atomic-file.ts'
import type { Clock } from '../../runtime/clock.ts'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import {
  DEADLINES_FILE,
  type GuardDeadline,
  type GuardTime,
  HEARTBEAT_ENDING,
  type Heartbeat,
  type RenewalOrder,
  readDeadlines,
  readHeartbeat,
  readHeartbeatSync,
  writeRecord,
} from './files.ts'
import { belongsTo, hasPassed, type RunningContainer } from './overdue.ts'

/** How long the containers of a lease may still run, in milliseconds. */
export interface TimeLeft {
  readonly stopInMs: number
  readonly killInMs: number
}

/** A guard whose heartbeat has not changed for this long does not count. */
export const SILENT_MS = 5_000
/** An agent that has not read the heartbeats for this long has stood still. */
const STALL_MS = 2_000

/**
 * The agent's side of the folder that it shares with the guard: it writes deadlines and reads heartbeats.
 *
 * Deadlines are on the guard's clock, which the agent may be unable to read: its unit hides /proc/uptime, and a host that is itself
 * a container has a boot id and perhaps an uptime of its own. But a heartbeat is always older than the moment at which it is read,
 * and the guard's clock never stands still while the agent's runs. So each heartbeat gives a time that the guard's clock has surely
 * reached, and a deadline that is counted from there is never late.
 */
export class DeadlineFolder {
  readonly #folder: string
  readonly #clock: Pick<Clock, 'now'>
  readonly #writes = new SerialQueue()
  readonly #heard = new Map<string, Heartbeat & { readonly changedAtMs: number }>()
  #leases = new Map<string, GuardDeadline>()
  #written: ReadonlyMap<string, GuardDeadline> = new Map()
  #renewal: RenewalOrder | undefined
  #listenedAtMs = Number.NEGATIVE_INFINITY
  /** The guard's uptime is at least this much ahead of the agent's clock. */
  #lead: { readonly bootId: string; readonly ms: number } | null = null

  /** @param folder its parent is made too, and keeps other users out */
  constructor(folder: string, clock: Pick<Clock, 'now'>) {
    this.#folder = folder
    this.#clock = clock
  }

  /** Takes over what an earlier run has left. */
  async load(): Promise<void> {
    const found = await readDeadlines(join(this.#folder, DEADLINES_FILE))
    this.#leases = new Map(Object.entries(found?.leases ?? {}))
    this.#written = new Map(this.#leases)
    this.#renewal = found?.renewal
    await this.listen()
  }

  get isEmpty(): boolean {
    return this.#leases.size === 0
  }

  /** Reads the heartbeats. */
  async listen(): Promise<void> {
    const beganAtMs = this.#clock.now()
    const files = await readdir(this.#folder).catch(() => [])
    for (const file of files.filter((each) => each.endsWith(HEARTBEAT_ENDING))) {
      const beat = await readHeartbeat(join(this.#folder, file))
      // The agent has stood still during this reading, and `catchUp` has later news.
      if (this.#listenedAtMs > beganAtMs) return
      this.#hear(file.slice(0, -HEARTBEAT_ENDING.length), beat)
    }
    this.#listenedAtMs = beganAtMs
  }

  /** Reads the heartbeats at once if this agent has stood still, so that it does not stop what the guard has kept meanwhile. */
  catchUp(): void {
    if (this.#renewal === undefined || this.#clock.now() - this.#listenedAtMs < STALL_MS) return
    this.#listenedAtMs = this.#clock.now()
    for (const name of this.#heard.keys())
      this.#hear(name, readHeartbeatSync(join(this.#folder, name + HEARTBEAT_ENDING)))
  }

  #hear(name: string, beat: Heartbeat | null): void {
    const before = this.#heard.get(name)
    if (beat === null || before?.uptimeMs === beat.uptimeMs) return
    const now = this.#clock.now()
    // What is read first may be from any time.
    this.#heard.set(name, { ...beat, changedAtMs: before === undefined ? Number.NEGATIVE_INFINITY : now })
    const [{ bootId }, ms, lead] = [beat, beat.uptimeMs - now, this.#lead]
    if (lead === null || (lead.bootId === bootId ? ms > lead.ms : before !== undefined))
      this.#lead = { bootId, ms }
  }

  /** Whether this guard, or else any, is at work. */
  isAtWork(name?: string): boolean {
    const now = this.#clock.now()
    return [...this.#heard].some(
      ([each, { changedAtMs, problem }]) =>
        (name ?? each) === each && problem === null && now - changedAtMs < SILENT_MS,
    )
  }

  /** What a guard last said that it cannot do. */
  problemOf(name: string): string | null {
    return this.#heard.get(name)?.problem ?? null
  }

  /** Whether the file has a deadline for all containers of a lease that has not passed. */
  covers(lease: string): boolean {
    const [written, now] = [this.#written.get(lease), this.#now()]
    if (written === undefined || now === null) return false
    if (hasPassed(written, now) && !this.isRenewedByGuard(lease)) return false
    return isDeepStrictEqual(written.containers, this.#leases.get(lease)?.containers)
  }

  /** Whether a guard has renewed a lease in this agent's place, and the time that it has earned is not over. */
  isRenewedByGuard(lease: string): boolean {
    const now = this.#now()
    if (now === null || !this.#renewal?.leases.includes(lease)) return false
    return this.#heard
      .values()
      .some(({ bootId, renewed }) => bootId === now.bootId && (renewed?.[lease] ?? 0) > now.uptimeMs)
  }

  /** Sets which leases the guard may renew if this agent falls silent. A lease whose deadline is shortened or deleted drops out. */
  entrust(order: RenewalOrder | undefined): void {
    this.#renewal = order
  }

  /**
   * Moves a deadline. A lease gets its first one only while a guard is at work, since the clock of one that is gone may be far behind.
   * @param left is asked after the clock, so that a process that stands still in between makes the deadline earlier
   * @param containers null keeps those that it has
   * @param ids as `GuardDeadline.ids`; by default those that it has
   */
  set(
    lease: string,
    left: () => TimeLeft,
    containers: readonly string[] | null,
    ids = this.#leases.get(lease)?.ids,
  ): void {
    const [before, now] = [this.#leases.get(lease), this.#now()]
    if (now === null || (before === undefined && !this.isAtWork())) return
    const { stopInMs, killInMs } = left()
    this.#leases.set(lease, {
      bootId: now.bootId,
      stopAtMs: Math.floor(now.uptimeMs + stopInMs),
      killAtMs: Math.floor(now.uptimeMs + killInMs),
      containers: containers ?? before?.containers ?? [],
      ...(ids && { ids }),
    })
  }

  /** Brings a deadline forward, if it is later than that. */
  shorten(lease: string, left: () => TimeLeft): void {
    const [before, now] = [this.#leases.get(lease), this.#now()]
    this.#withdraw(lease)
    if (before === undefined) return
    const from = now?.bootId === before.bootId ? now.uptimeMs : 0
    const { stopInMs, killInMs } = left()
    const stopAtMs = Math.min(before.stopAtMs, Math.floor(from + stopInMs))
    this.#leases.set(lease, {
      ...before,
      stopAtMs,
      killAtMs: Math.min(before.killAtMs, Math.floor(from + killInMs)),
    })
  }

  /** The agent sends the stop signal itself. Many programs take a second one as the order to end at once. */
  onlyKill(lease: string): void {
    const before = this.#leases.get(lease)
    if (before !== undefined) this.#leases.set(lease, { ...before, stopAtMs: before.killAtMs })
  }

  delete(lease: string): void {
    this.#withdraw(lease)
    this.#leases.delete(lease)
  }

  /** Deletes the deadlines that have passed and left no container running. */
  sweep(running: readonly RunningContainer[]): void {
    const now = this.#now()
    for (const [lease, deadline] of this.#leases) {
      const isOver = now === null || hasPassed({ ...deadline, stopAtMs: deadline.killAtMs }, now)
      if (isOver && !running.some((container) => belongsTo(container, lease, deadline)))
        this.#leases.delete(lease)
    }
  }

  /** Writes the deadlines. @throws errors of the file system */
  write(): Promise<void> {
    return this.#writes.run(async () => {
      const leases = new Map(this.#leases)
      // After a power cut all deadlines have passed, but the guard must still know their containers.
      const isDurable = [...leases].some(
        ([lease, { containers }]) =>
          containers.length > 0 && !isDeepStrictEqual(containers, this.#written.get(lease)?.containers),
      )
      const record = { serial: this.#clock.now(), leases: Object.fromEntries(leases), renewal: this.#renewal }
      await writeRecord(join(this.#folder, DEADLINES_FILE), record, { mode: 0o644, isDurable })
      if (isDurable) await syncPath(this.#folder)
      this.#written = leases
    })
  }

  /** Makes the files that a guard needs. Root without capabilities is just another user to them. @throws errors of the file system */
  async prepare(name: string): Promise<void> {
    await mkdir(dirname(this.#folder), { recursive: true, mode: 0o700 })
    await mkdir(this.#folder, { recursive: true })
    await chmod(this.#folder, 0o755)
    await this.write()
    const path = join(this.#folder, name + HEARTBEAT_ENDING)
    if ((await readHeartbeat(path)) !== null) return
    await writeRecord(path, null, { mode: 0o666 })
    this.#heard.set(name, { bootId: '', uptimeMs: -1, problem: null, changedAtMs: Number.NEGATIVE_INFINITY })
  }

  /** Forgets a guard that was removed. */
  async forget(name: string): Promise<void> {
    await rm(join(this.#folder, name + HEARTBEAT_ENDING), { force: true })
    this.#heard.delete(name)
  }

  #withdraw(lease: string): void {
    this.#renewal &&= { ...this.#renewal, leases: this.#renewal.leases.filter((each) => each !== lease) }
  }

  #now(): GuardTime | null {
    return this.#lead && { bootId: this.#lead.bootId, uptimeMs: this.#clock.now() + this.#lead.ms }
  }
}
