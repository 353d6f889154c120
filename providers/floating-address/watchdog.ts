import { type ChildProcessByStdio, spawn } from 'node:child_process'
import type { Readable, Writable } from 'node:stream'
import { systemClock } from '../../runtime/clock.ts'
import { within } from '../../runtime/wait.ts'
import { resetCommands } from './connections.ts'
import { ipEnvironment } from './ip.ts'

/** The watchdog removes the address this long after its last reset. */
export const WATCHDOG_MS = 1850
/** A working agent resets the watchdog within this time. */
const DUE_MS = 700
/** The watchdog ignores `resetIfPrompt` from this long after its last reset. */
export const PROMPT_RESET_MS = 800
/** The character that asks for each kind of reset and confirms it, and how long the agent waits for that. */
const RESETS = { always: { mark: '\n', confirmMs: 400 }, ifPrompt: { mark: '.', confirmMs: 100 } } as const

/**
 * Each character of input is a reset, and its echo confirms it. `read` answers 1 at the end of its input, and does not tell how
 * long it has waited. So the wait has three parts: if the agent ends in the first, all of the other two is still left.
 * The third part waits for the end of a line, so a dot neither ends nor prolongs it.
 * systemd sends SIGTERM to all processes of a unit, while the agent still serves visitors.
 * Connections are reset only `at-once`: in the other cases no time is left, or an agent may still prolong the address.
 */
const SCRIPT = `trap '' TERM PIPE
while :; do
  read -n 1 -t "$2"
  case $? in
    0) ;;
    1) if [ "$6" != at-once ]; then sleep "$3"
       elif [ "$(ip -4 address show to "$1/32" dynamic)" ]; then { ${resetCommands('"$1"').join('; ')}; } >/dev/null
       fi; break ;;
    *) read -n 1 -t "$4" || { REPLY=; read -t "$5" _; } || break ;;
  esac
  if [ "$REPLY" ]; then printf .; else echo; fi
done
exec ip -4 address flush to "$1/32" dynamic`

interface WatchdogOptions {
  readonly address: string
  /** Remove the address as soon as the agent has ended. systemd waits for the watchdog before it runs `releaseAfterCrash`. */
  readonly endsWithAgent: boolean
}

/** A process that removes a floating address on time, even if the agent is frozen or killed. The kernel alone can be a second late. */
export class Watchdog {
  readonly #options: WatchdogOptions
  #child: ChildProcessByStdio<Writable, Readable, null> | null = null
  /** The resets that the process has yet to confirm, oldest first. */
  #waiting: { readonly mark: string; readonly resolve: (isConfirmed: boolean) => void }[] = []
  #onEnd = (): void => {}

  constructor(options: WatchdogOptions) {
    this.#options = options
  }

  /**
   * Starts the process if need be, and gives it its whole time again. True means that it begins the removal within `WATCHDOG_MS`.
   * False means that it is slow, has just fired, or cannot run, as on a host without bash. Never rejects.
   */
  reset(): Promise<boolean> {
    return this.#ask(RESETS.always)
  }

  /** Like `reset`, but it has an effect only on a running process, and only within `PROMPT_RESET_MS` of its last reset. */
  async resetIfPrompt(): Promise<boolean> {
    return this.#child !== null && this.#ask(RESETS.ifPrompt)
  }

  #ask({ mark, confirmMs }: (typeof RESETS)[keyof typeof RESETS]): Promise<boolean> {
    const confirmed = new Promise<boolean>((resolve) => {
      this.#child ??= this.#start()
      this.#waiting.push({ mark, resolve })
      this.#child.stdin.write(mark)
    })
    return within(systemClock, confirmMs, confirmed, () => false).catch(() => false)
  }

  /** Ends the process, and leaves the address where it is. */
  stop(): void {
    this.#child?.kill('SIGKILL')
    this.#child = null
    for (const { resolve } of this.#waiting.splice(0)) resolve(false)
  }

  /** Sets the function that is called when a process has ended, and so may have removed the address. */
  onEnd(listener: () => void): void {
    this.#onEnd = listener
  }

  #start(): ChildProcessByStdio<Writable, Readable, null> {
    const { address, endsWithAgent } = this.#options
    const waits = [DUE_MS, WATCHDOG_MS - DUE_MS, PROMPT_RESET_MS - DUE_MS, WATCHDOG_MS - PROMPT_RESET_MS]
    const seconds = waits.map((ms) => String(ms / 1000))
    const args = ['constellation-watchdog', address, ...seconds, endsWithAgent ? 'at-once' : 'later']
    // With a socket as its input, bash would read .bashrc. A signal to the agent's process group must not reach it.
    const child = spawn('bash', ['--norc', '-c', SCRIPT, ...args], {
      env: ipEnvironment(),
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    })
    const ended = (): void => {
      if (this.#child === child) {
        this.#child = null
        this.stop()
      }
      this.#onEnd()
    }
    child.on('error', ended).once('exit', ended)
    child.stdin.on('error', () => {})
    child.stdout.on('error', () => {})
    child.stdout.on('data', (echoes: Buffer) => {
      if (this.#child !== child) return
      for (const echo of echoes.toString()) {
        // The process has ignored the resets before the one that it confirms.
        const count = this.#waiting.findIndex(({ mark }) => mark === echo) + 1
        for (const { mark, resolve } of this.#waiting.splice(0, count)) resolve(mark === echo)
      }
    })
    return child
  }
}
