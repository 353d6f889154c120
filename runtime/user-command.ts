import { spawn } from 'node:child_process'

/** A command that a user has given on the command line or in a unit. */
export interface UserCommand {
  /** The program and its arguments. No shell reads them. */
  readonly argv: readonly string[]
  /** Its whole environment, except that it never gets the token for the agent. */
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd?: string
  readonly timeoutMs: number
  /** Its output is dropped. */
  readonly isQuiet?: boolean
}

const KILL_AFTER_MS = 5000
const NO_TOKEN = { CONSTELLATION_HTTP_TOKEN: undefined, CONSUL_HTTP_TOKEN: undefined }
const NOT_STARTED: Readonly<Record<string, string>> = {
  ENOENT: 'was not found',
  EACCES: 'may not be run',
}

/**
 * Runs a command in a process group of its own. Its output goes to the standard error of this process. After its time limit, or when
 * the signal aborts, the group gets SIGTERM, and SIGKILL when the command has ended or five seconds are over.
 * Answers null if it succeeded, else words that follow "the command", such as "ended with exit code 3". They hold none of its
 * arguments and none of its output. It never rejects.
 */
export async function runUserCommand(
  { argv: [program = '', ...args], env, cwd, timeoutMs, isQuiet }: UserCommand,
  signal: AbortSignal,
): Promise<string | null> {
  if (signal.aborted) return 'was stopped'
  const { promise, resolve } = Promise.withResolvers<string | null>()
  const notStarted = ({ code = '' }: NodeJS.ErrnoException): void =>
    resolve(NOT_STARTED[code] ?? `could not be started (${code})`)
  let group: number | undefined
  let whyStopped: string | null = null
  let killing: NodeJS.Timeout | undefined
  const kill = (name: NodeJS.Signals): void => {
    try {
      if (group !== undefined) process.kill(-group, name)
    } catch {
      // The group has ended.
    }
  }
  const stop = (why: string): void => {
    whyStopped ??= why
    kill('SIGTERM')
    killing ??= setTimeout(kill, KILL_AFTER_MS, 'SIGKILL')
  }
  const abort = (): void => stop('was stopped')
  const timer = setTimeout(stop, timeoutMs, `did not end within ${timeoutMs / 1000} s`)
  signal.addEventListener('abort', abort)
  try {
    const child = spawn(program, args, {
      cwd,
      env: { ...env, ...NO_TOKEN },
      stdio: isQuiet ? 'ignore' : ['ignore', 2, 2],
      detached: true,
    })
    group = child.pid
    child.once('error', notStarted).once('exit', (code, name) => {
      if (whyStopped !== null) kill('SIGKILL')
      resolve(whyStopped ?? (code === 0 ? null : `ended with ${name ?? `exit code ${code}`}`))
    })
  } catch (error) {
    notStarted(error as NodeJS.ErrnoException)
  }
  const failure = await promise
  clearTimeout(timer)
  clearTimeout(killing)
  signal.removeEventListener('abort', abort)
  return failure
}
