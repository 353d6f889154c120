import { join } from 'node:path'
import { messageOf } from '../../runtime/errors.ts'
import {
  DEADLINES_FILE,
  type GuardDeadlines,
  type GuardTime,
  HEARTBEAT_ENDING,
  LEASE_LABEL,
  readDeadlines,
  writeRecord,
} from './files.ts'
import { hasPassed, type Overdue, overdue, type RunningContainer } from './overdue.ts'
import type { askForRenewal } from './renewal-wire.ts'
import { GuardRenewals } from './renewals.ts'

/** The engine as the guard uses it. */
export interface GuardedEngine {
  /** @param label only containers that have it; null = all */
  running(label: string | null): Promise<readonly RunningContainer[]>
  stop(id: string, graceSeconds: number): Promise<void>
  kill(id: string): Promise<void>
  remove(name: string): Promise<void>
}

interface EnforcerOptions {
  /** Name of the guard's container. */
  readonly name: string
  readonly folder: string
  readonly withRunOnce: boolean
}

interface EnforcerCollaborators {
  readonly engine: GuardedEngine
  /** Kills containers without the engine. */
  readonly killGroups: (ids: readonly string[]) => void
  readonly ask: typeof askForRenewal
  readonly now: () => GuardTime
  readonly say: (line: string) => void
}

/** Time between two calls of `tick`. */
export const TICK_MS = 250
/** How often the containers are listed while no deadline has passed. */
const LIST_MS = 1_000
/** How long the engine has for a kill, before the guard kills through the control groups. */
const ENGINE_KILL_MS = 500
/** A living agent mends the file within this time. Until then the deadlines that were last read hold. */
const DAMAGED_MS = 2_000
/** A guard whose agent was removed must not kill for ever what the user starts by hand. */
const FORSAKEN_MS = 3_600_000

/** The work of the guard's process: it ends the containers whose deadline has passed. No slow answer of the engine holds it up. */
export class Enforcer {
  readonly #options: EnforcerOptions
  readonly #with: EnforcerCollaborators
  readonly #renewals: GuardRenewals
  /** The requests that the engine has not answered yet. */
  readonly #asked = new Set<string>()
  #running: readonly RunningContainer[] = []
  #listedAtMs = Number.NEGATIVE_INFINITY
  /** Undefined until the engine has answered for the first time. */
  #problem: string | null | undefined
  #last: GuardDeadlines | null = null
  #readAtMs: number
  #changedAtMs: number

  constructor(options: EnforcerOptions, collaborators: EnforcerCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#renewals = new GuardRenewals(collaborators)
    this.#readAtMs = collaborators.now().uptimeMs
    this.#changedAtMs = this.#readAtMs
  }

  /** Looks once. Never rejects. */
  async tick(): Promise<void> {
    const { name, folder, withRunOnce } = this.#options
    // The list must be older than the deadlines: the agent writes a deadline first and starts the container afterwards.
    const running = this.#running
    const written = await this.#read()
    const now = this.#with.now()
    if (written === undefined) return
    const deadlines = written && this.#renewals.extend(written, running, now)
    const due = overdue(running, deadlines, now, withRunOnce)
    for (const each of due) this.#end(each)
    const ids = Object.values(deadlines?.leases ?? {}).flatMap(({ bootId, killAtMs, ids = [] }) =>
      bootId === now.bootId && now.uptimeMs >= killAtMs + ENGINE_KILL_MS ? ids : [],
    )
    // This is repeated, because an engine that wakes up carries out the starts that it has been asked for meanwhile.
    if (ids.length > 0) this.#once('groups', async () => this.#with.killGroups(ids))
    const isLate = deadlines === null || Object.values(deadlines.leases).some((each) => hasPassed(each, now))
    // Containers with the optional label, or with none, matter only once a deadline is at stake.
    const label = isLate || this.#renewals.isAgentSilent ? null : LEASE_LABEL
    if (isLate || now.uptimeMs - this.#listedAtMs >= LIST_MS) this.#list(label, now)
    if (now.uptimeMs - this.#changedAtMs >= FORSAKEN_MS && due.length === 0 && this.#problem === null)
      this.#ask('removing this guard, as its agent is gone', () => this.#with.engine.remove(name))
    if (this.#problem === undefined) return
    const problem = deadlines === null ? 'it cannot read the deadlines' : this.#problem
    const heartbeat = { ...now, problem, renewed: this.#renewals.stopTimes }
    // Without heartbeats the agent replaces this guard.
    this.#once('heartbeat', () => writeRecord(join(folder, name + HEARTBEAT_ENDING), heartbeat))
  }

  /** Null if they are lost; undefined if this guard has just started and cannot tell yet. */
  async #read(): Promise<GuardDeadlines | null | undefined> {
    const read = await readDeadlines(join(this.#options.folder, DEADLINES_FILE))
    const { uptimeMs } = this.#with.now()
    if (read === null) return uptimeMs - this.#readAtMs < DAMAGED_MS ? (this.#last ?? undefined) : null
    if (read.serial !== this.#last?.serial) this.#changedAtMs = uptimeMs
    this.#readAtMs = uptimeMs
    this.#last = read
    return read
  }

  #list(label: string | null, now: GuardTime): void {
    this.#once('list', async () => {
      this.#listedAtMs = now.uptimeMs
      try {
        this.#running = await this.#with.engine.running(label)
        this.#problem = null
      } catch (error) {
        this.#problem = `it cannot list the containers: ${messageOf(error)}`
      }
    })
  }

  #end({ container: { id, name }, graceMs, reason }: Overdue): void {
    const { engine } = this.#with
    this.#ask(`${graceMs > 0 ? 'stopping' : 'killing'} ${name}, as ${reason}`, async () => {
      await (graceMs > 0 ? engine.stop(id, Math.ceil(graceMs / 1000)) : engine.kill(id))
      this.#running = this.#running.filter((container) => container.id !== id)
    })
  }

  #ask(what: string, request: () => Promise<void>): void {
    this.#once(what, async () => {
      this.#with.say(what)
      await request().catch((error: unknown) => this.#with.say(`${what}: ${messageOf(error)}`))
    })
  }

  /** Begins a task, unless the same one is under way. */
  #once(key: string, task: () => Promise<void>): void {
    if (this.#asked.has(key)) return
    this.#asked.add(key)
    void task()
      .catch(() => {})
      .finally(() => this.#asked.delete(key))
  }
}
