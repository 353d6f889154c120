import { spawn } from 'node:child_process'
import type { Readable, Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { messageOf } from '../../../runtime/errors.ts'
import { HelperError } from '../errors.ts'

const COMPLAINT_LENGTH_MAX = 600

export interface ProgramOptions {
  readonly signal?: AbortSignal
  readonly cwd?: string
  /** Gives the program a process group of its own. */
  readonly detached?: boolean
  /** The exit codes besides 0 that are not failures. */
  readonly tolerated?: readonly number[]
}

export interface StartedProgram {
  /** Undefined if the program could not be started. */
  readonly pid: number | undefined
  readonly stdin: Writable
  readonly stdout: Readable
  /** Resolves with the exit code. Even after an abort, it settles only when the program has ended. */
  readonly ended: Promise<number>
}

/** Starts a program of the host. */
export function start(
  [program = '', ...args]: readonly string[],
  options: ProgramOptions = {},
): StartedProgram {
  const { tolerated = [], ...rest } = options
  const child = spawn(program, args, rest)
  let complaint = ''
  const note = (said: unknown): void => {
    complaint = `${complaint}${said}`.slice(-COMPLAINT_LENGTH_MAX)
  }
  child.on('error', note)
  child.stderr.on('data', note)
  child.stdin.on('error', () => {})
  const ended = new Promise<number>((resolve, reject) => {
    child.once('close', (code, signal) => {
      if (code !== null && [0, ...tolerated].includes(code)) return resolve(code)
      const why = complaint.trim().replace(/\s*\n\s*/g, '; ') || `it ended with ${code ?? signal}`
      const isFull = complaint.includes('No space left on device')
      reject(new HelperError(isFull ? 'HELPER_NO_ROOM' : 'HELPER_FAILED', `${program} failed: ${why}`))
    })
  })
  // Callers read the output first.
  ended.catch(() => {})
  return { pid: child.pid, stdin: child.stdin, stdout: child.stdout, ended }
}

/** Runs a program of the host, and returns its output. @throws HelperError */
export async function run(command: readonly string[], options: ProgramOptions = {}): Promise<string> {
  const { stdin, stdout, ended } = start(command, options)
  stdin.end()
  const [output] = await Promise.all([text(stdout), ended])
  return output
}

/** Writes all changes of the file system that holds this path to its disk, including those made through mmap. */
export async function flush(path: string): Promise<void> {
  await run(['sync', '--file-system', path])
}

/** Writes a failure that has no caller to the log of the container. */
export function logFailure(error: unknown): void {
  process.stderr.write(`${new Date().toISOString()} ${messageOf(error)}\n`)
}
