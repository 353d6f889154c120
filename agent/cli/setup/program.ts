import { execFile } from 'node:child_process'
import { overloadClause } from '../../../runtime/overload.ts'
import { patientTimeout } from '../../../runtime/patience.ts'
import { refusal } from '../../cluster/joining/errors.ts'

/** What a program has printed, trimmed. */
export interface Printed {
  readonly out: string
  readonly err: string
}

/**
 * Runs a program of the host, without a shell.
 * @param explain makes the message for the operator from the last line that the program complained with
 * @throws JoinError if it is missing, fails or takes longer than `timeoutMs`, which grows on an overloaded host
 */
export function runProgram(
  [program, ...args]: readonly [string, ...string[]],
  explain: (reason: string) => string,
  timeoutMs = 60_000,
): Promise<Printed> {
  // After `su` without a dash, the PATH lacks the programs of root.
  const env = { ...process.env, PATH: `${process.env.PATH || '/usr/bin:/bin'}:/usr/sbin:/sbin`, LC_ALL: 'C' }
  return new Promise((resolve, reject) => {
    const { signal, cancel } = patientTimeout(timeoutMs)
    execFile(program, args, { env, signal }, (error, out, err) => {
      cancel()
      if (error === null) return resolve({ out: out.trim(), err: err.trim() })
      let reason = err.split('\n').findLast((line) => line.trim() !== '' && !line.includes('--help'))
      if (error.code === 'ENOENT') reason = `the program ${program} is not installed`
      if (signal.aborted) reason = `${program} took longer than ${timeoutMs / 1000} s${overloadClause()}`
      reject(refusal(explain(reason ?? `${program} ended with ${error.code ?? error.signal}`)))
    })
  })
}
