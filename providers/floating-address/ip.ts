import { spawn } from 'node:child_process'
import { CodedError } from '../../runtime/errors.ts'

/** `ip` has failed, or this host cannot have the address. The message is for the operator. */
export class AddressError extends CodedError<'ADDRESS_FAILED' | 'ADDRESS_NO_NETWORK' | 'ADDRESS_TOO_SLOW'> {
  override name = 'AddressError'
}

interface IpOptions {
  /** `ip` is killed this long after its start. Default 2,000. */
  readonly withinMs?: number
  /** Gets the answers while `ip` waits, and returns further commands. Each of the first commands has to print. */
  readonly next?: (answers: readonly unknown[]) => readonly string[]
}

/**
 * Runs commands in one `ip` process and answers what they print, one JSON value for each that prints. The time limit is kept by
 * `timeout`, a process of its own, so it also holds while the agent stands still or after it was killed.
 * @throws AddressError, or what `next` throws; in any case after `ip` has ended
 */
export function ip(
  commands: readonly string[],
  { withinMs = 2000, next }: IpOptions = {},
): Promise<unknown[]> {
  return new Promise<string>((resolve, reject) => {
    const args = ['-s', 'KILL', String(withinMs / 1000), 'ip', '-4', '-json', '-batch', '-']
    const child = spawn('timeout', args, { env: ipEnvironment() })
    let output = ''
    let errors = ''
    let thrown: unknown
    child.once('error', ({ message }) => reject(failure(`cannot run timeout (coreutils): ${message}`)))
    child.stdin.on('error', () => {})
    child.stderr.on('data', (chunk: Buffer) => {
      errors += chunk
    })
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk
      if (next === undefined || child.stdin.writableEnded || output.split('\n').length <= commands.length)
        return
      try {
        child.stdin.end(linesOf(next(answersIn(output))))
      } catch (error) {
        thrown = error
        child.stdin.end()
      }
    })
    child.once('close', (code) => {
      if (thrown === undefined && code === 0) resolve(output)
      else reject(thrown ?? explain(code, errors, withinMs))
    })
    child.stdin.write(linesOf(commands))
    if (next === undefined) child.stdin.end()
  }).then(answersIn)
}

/** The environment in which `ip` is found, and prints English. */
export function ipEnvironment(): NodeJS.ProcessEnv {
  return { PATH: `${process.env.PATH || '/usr/bin:/bin'}:/usr/sbin:/sbin`, LC_ALL: 'C' }
}

/** An `AddressError` that trying again at once will not mend. */
export function failure(message: string): AddressError {
  return new AddressError('ADDRESS_FAILED', message)
}

function answersIn(output: string): unknown[] {
  return output.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
}

function linesOf(commands: readonly string[]): string {
  return commands.map((command) => `${command}\n`).join('')
}

function explain(code: number | null, errors: string, withinMs: number): AddressError {
  if (code === null || code === 124 || code === 137)
    return new AddressError('ADDRESS_TOO_SLOW', `ip did not finish within ${withinMs} ms`)
  if (code === 127) return failure('the program ip is missing: install iproute2')
  // Without the capability, `ip` tries to drop all others. The shipped unit forbids that call, and `ip` ends without a word.
  if ((code === 1 && errors === '') || errors.includes('Operation not permitted'))
    return failure('the agent lacks CAP_NET_ADMIN: run "sudo constellation setup" on its host')
  return failure(`ip failed: ${errors.split('\n')[0]}`)
}
