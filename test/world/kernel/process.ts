import type { ExecFileSyncOptions } from 'node:child_process'
import { createHash } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { PassThrough } from 'node:stream'
import { seededRandom } from '../../seeded-random.ts'
import { context } from './context.ts'
import type { Event } from './events.ts'
import { Files, type Mounts, type User } from './files.ts'
import type { Host } from './host.ts'
import type { Stack } from './network.ts'

/** The code of an executable file. It runs as `process`, and resolves with the exit code. */
export interface Program {
  (args: readonly string[], process: Process): Promise<number>
  /** Does its work without taking any time, for a caller of `execFileSync`. */
  readonly atOnce?: (args: readonly string[], caller: Process, options: ExecFileSyncOptions) => void
}

export interface ProcessOptions {
  readonly env?: Readonly<Record<string, string | undefined>>
  readonly cwd?: string
  /** Default: root. */
  readonly user?: User
  /** Default: the files and the addresses of the host. A container has others. */
  readonly mounts?: Mounts
  readonly stack?: Stack
  /** Default: that of the process that starts it. */
  readonly group?: Group | null
  /** Default: a pipe of its own. */
  readonly stdin?: PassThrough
}

/** A control group. Only the processes of containers have one. */
export interface Group {
  add(process: Process): void
  /** Takes a process out, so that it is neither frozen nor killed with the group. */
  release(process: Process): void
}

/** How a process has ended. */
export interface Ending {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** The process on whose behalf the present code runs; undefined outside a world. Promises and callbacks inherit it. */
export function currentProcess(): Process | undefined {
  return context.getStore() as Process | undefined
}

/** Runs code on the real machine, with its clock and its files. */
export function outside<T>(run: () => T): T {
  return context.run(undefined, run)
}

/**
 * A process of a simulated host. Its code is ordinary code of this Node process, which only ever continues through an event that
 * `after` has scheduled. So it is killed by dropping its events, and paused by holding them.
 */
export class Process {
  readonly host: Host
  readonly pid: number
  readonly argv: readonly string[]
  readonly env: Record<string, string | undefined>
  readonly files: Files
  readonly stack: Stack
  readonly group: Group | null
  readonly startedMs: number
  readonly random: () => number
  /** The process that has started it, which may be on another host. */
  readonly parent = currentProcess()
  readonly stdin: PassThrough
  readonly stdout = new PassThrough()
  readonly stderr = new PassThrough()
  /** The handlers of `process.on`. */
  readonly handlers = new EventEmitter()
  /** What the kernel does when the process ends, such as closing its sockets. */
  readonly atEnd = new Set<() => void>()
  /** Its own instances of what is global in a real process. */
  readonly globals = new Map<unknown, unknown>()
  /** Null while it runs. */
  ending: Ending | null = null
  readonly #holders = new Set<unknown>()
  readonly #held: (() => void)[] = []
  readonly #seed: string
  #draws = 0

  constructor(host: Host, pid: number, argv: readonly string[], options: ProcessOptions) {
    this.host = host
    this.pid = pid
    this.argv = argv
    this.env = { ...options.env }
    this.stdin = options.stdin ?? new PassThrough()
    this.files = new Files(options.mounts ?? host.mounts, options.user ?? { uid: 0, gid: 0 })
    this.files.cwd = options.cwd ?? '/'
    this.files.ofProcess = host.files.ofProcess
    this.stack = options.stack ?? host.stack
    this.group = options.group === undefined ? (currentProcess()?.group ?? null) : options.group
    this.group?.add(this)
    this.startedMs = host.nowMs()
    this.#seed = `${host.world.seed} ${host.name} ${host.boots} ${pid}`
    this.random = seededRandom(this.randomBytes(4).readUInt32BE())
  }

  randomBytes(count: number): Buffer {
    return createHash('shake256', { outputLength: count })
      .update(`${this.#seed} ${this.#draws++}`)
      .digest()
  }

  /** Lets the process continue with `run` after a time, unless it has ended by then. */
  after(delayMs: number, run: () => void): Event {
    const { events } = this.host.world
    const event: Event = events.after(delayMs, () => {
      if (this.ending !== null) return
      const waitMs = this.host.waitForProcessor()
      if (waitMs === 0) return this.#continue(run)
      // It can still be cancelled while it waits.
      event.run = run
      events.after(waitMs, () => this.#continue(() => event.run?.()))
    })
    return event
  }

  /** Runs code as this process at once. */
  enter<T>(run: () => T): T {
    return context.run(this, run)
  }

  /** Sends a signal. Without a handler, any but SIGSTOP and SIGCONT ends the process. */
  kill(signal: NodeJS.Signals): void {
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') this.hold('signal', signal === 'SIGSTOP')
    else if (signal === 'SIGKILL' || this.handlers.listenerCount(signal) === 0)
      this.end({ code: null, signal })
    else this.after(0, () => this.handlers.emit(signal, signal))
  }

  /** Stops the process, or lets it go. It continues when no holder is left, so a signal does not thaw a frozen process. */
  hold(holder: unknown, isHeld: boolean): void {
    this.#holders[isHeld ? 'add' : 'delete'](holder)
    if (this.#holders.size === 0) for (const run of this.#held.splice(0)) this.after(0, run)
  }

  end(ending: Ending): void {
    if (this.ending !== null) return
    this.ending = ending
    this.#held.length = 0
    for (const release of this.atEnd) release()
    this.atEnd.clear()
  }

  /** Resolves in the calling process when this one has ended. */
  ended(): Promise<Ending> {
    const waiter = currentProcess() as Process
    return new Promise((resolve) => {
      const tell = (): unknown => waiter.after(0, () => resolve(this.ending as Ending))
      if (this.ending === null) this.atEnd.add(tell)
      else tell()
    })
  }

  #continue(run: () => void): void {
    if (this.#holders.size > 0) this.#held.push(run)
    else if (this.ending === null) context.run(this, run)
  }
}
