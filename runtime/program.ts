import { execFile } from 'node:child_process'
import { access, constants } from 'node:fs/promises'
import { delimiter, isAbsolute, join } from 'node:path'

/** What a program prints within five seconds, trimmed, whatever its exit code. Empty if there is no such program. */
export function outputOf(program: string, ...args: string[]): Promise<string> {
  return new Promise((resolve) =>
    execFile(program, args, { timeout: 5000 }, (_error, out) => resolve(out.trim())),
  )
}

/** The `PATH` of this process, or the usual one if it has none. */
export function pathOfAgent(): string {
  return process.env.PATH ?? '/usr/local/bin:/usr/bin:/bin'
}

/** The absolute path of a program; null if it is not installed. */
export async function onPath(name: string): Promise<string | null> {
  for (const folder of pathOfAgent().split(delimiter).filter(isAbsolute)) {
    const path = join(folder, name)
    const mayRun = await access(path, constants.X_OK).then(
      () => true,
      () => false,
    )
    if (mayRun) return path
  }
  return null
}
