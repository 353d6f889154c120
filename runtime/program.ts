import { execFile } from 'node:child_process'

/** What a program prints within five seconds, trimmed, whatever its exit code. Empty if there is no such program. */
export function outputOf(program: string, ...args: string[]): Promise<string> {
  return new Promise((resolve) =>
    execFile(program, args, { timeout: 5000 }, (_error, out) => resolve(out.trim())),
  )
}
