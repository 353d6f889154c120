import { basename } from 'node:path'
import type { Process } from '../kernel/process.ts'

/** How the C library words the errors that Node words differently. */
const WORDS: Readonly<Record<string, string>> = { EEXIST: 'File exists', EBUSY: 'Device or resource busy' }

/** Prints `PROGRAM: WHAT: REASON` for a failed call on a file, as the programs of GNU do. @throws any other error again */
export function complain({ argv, stderr }: Process, what: string, error: unknown): void {
  const { code = '', message } = error as NodeJS.ErrnoException
  const [, first, rest] = /^E[A-Z]+: (.)([^,]+)/.exec(message) ?? []
  if (first === undefined) throw error
  stderr.write(`${basename(argv[0] ?? '')}: ${what}: ${WORDS[code] ?? first.toUpperCase() + rest}\n`)
}
