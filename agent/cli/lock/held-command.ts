import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import type { Timers } from '../../../runtime/clock.ts'

/** Interval at which a process group is checked for remaining processes. */
const POLL_MS = 20

/** Exit codes of shells. */
const EXIT_NOT_EXECUTABLE = 126
const EXIT_NOT_FOUND = 127
const EXIT_SIGNAL_BASE = 128

/** How a command ended. */
interface CommandEnd {
  /** Its exit code; 128+n after signal n, 127 or 126 if it could not be started. */
  readonly exitCode: number
  /** Why the command could not be started; null if it was. */
  readonly failure: string | null
}

/** The exit code for a command that was ended by a signal. */
export function signalExitCode(signal: NodeJS.Signals): number {
  return EXIT_SIGNAL_BASE + constants.signals[signal]
}

/** Resolves when a child that was just spawned has ended, or could not be started. */
export function endOf(child: ChildProcess): Promise<CommandEnd> {
  return new Promise((resolve) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      const exitCode = error.code === 'ENOENT' ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE
      resolve({ exitCode, failure: `cannot run ${child.spawnfile}: ${error.message}` })
    })
    child.once('exit', (code, signal) => {
      resolve({ exitCode: signal === null ? (code ?? 1) : signalExitCode(signal), failure: null })
    })
  })
}

/**
 * A command in its own process group, so that everything it has started can be ended with it. It shares the input and output
 * of this process.
 */
export class HeldCommand {
  readonly #child: ChildProcess
  readonly #clock: Timers
  /** Resolves when the command itself has ended. */
  readonly ended: Promise<CommandEnd>

  constructor(command: readonly string[], env: Readonly<Record<string, string | undefined>>, clock: Timers) {
    const [program = '', ...args] = command
    this.#clock = clock
    this.#child = spawn(program, args, { stdio: 'inherit', env: { ...env }, detached: true })
    this.ended = endOf(this.#child)
  }

  /** The process group; null if the command could not be started. */
  get group(): number | null {
    return this.#child.pid ?? null
  }

  /** Sends a signal to the whole group. False if no process of it is left. */
  signal(signal: NodeJS.Signals | 0): boolean {
    const { group } = this
    if (group === null) return false
    try {
      process.kill(-group, signal)
      return true
    } catch (error) {
      // A process that we may not signal still exists.
      return (error as NodeJS.ErrnoException).code === 'EPERM'
    }
  }

  /** Ends the whole group: SIGTERM now, SIGKILL at the time `killAt` of the clock. Resolves once the group is gone. */
  async terminate(killAt: number): Promise<void> {
    this.signal('SIGTERM')
    // A stopped process would get the signal only after it continues.
    this.signal('SIGCONT')
    while (this.signal(0)) {
      const leftMs = killAt - this.#clock.now()
      if (leftMs <= 0) {
        this.signal('SIGKILL')
        break
      }
      await new Promise<void>((resolve) => this.#clock.after(Math.min(POLL_MS, leftMs), resolve))
    }
    await this.ended
  }
}
