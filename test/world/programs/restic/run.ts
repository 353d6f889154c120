import type { Process } from '../../kernel/process.ts'
import type { Repository } from './repository.ts'

/** What a command of restic is given. */
export interface Run {
  readonly process: Process
  readonly repository: Repository
  /** The values of each flag, by its name without the dashes. A flag without a value has the empty text. */
  readonly flags: Readonly<Partial<Record<string, readonly string[]>>>
  /** The arguments after the name of the command that are no flags. */
  readonly words: readonly string[]
}

/** restic prints this message and ends. Any other error is a fault of the fake, and fails the scene. */
export class Failure extends Error {
  readonly exitCode: number

  constructor(message: string, exitCode = 1) {
    super(message)
    this.exitCode = exitCode
  }
}

/** For `catch`: returns the message of a Failure, and throws any other error again. */
export function complaintOf(error: unknown): string {
  if (error instanceof Failure) return error.message
  throw error
}

/** Prints a line of JSON. */
export function print({ stdout }: Process, value: unknown): void {
  stdout.write(`${JSON.stringify(value)}\n`)
}

/** Prints a line on standard error. */
export function warn({ stderr }: Process, line: string): void {
  stderr.write(`${line}\n`)
}

/** The words of the C library for a failed call on a file. @throws any other error again */
export function reasonOf(error: unknown): string {
  const [, words] = /^E[A-Z]+: ([^,]+)/.exec((error as Error).message) ?? []
  if (words === undefined) throw error
  return words
}
