import { shorten } from '../../../../runtime/text.ts'
import { counted } from '../../../../runtime/words.ts'
import type { DatabaseDump } from '../../model/backups/policy.ts'

const LISTED_MAX = 20
const LINE_CHARS = 200

/** The errors of a load that goes on at the user's word. */
export class LoadErrors {
  readonly #dump: DatabaseDump
  readonly #listed = new Set<string>()
  #count = 0

  constructor(dump: DatabaseDump) {
    this.#dump = dump
  }

  /** Takes a line of the load's standard error. The clients of the recipes also print notices and the statements that have failed. */
  note(line: string): void {
    const error = this.#dump.recipe === 'command' ? line.trim() : /\bERROR\b.*/.exec(line)?.[0]
    if (!error) return
    this.#count++
    if (this.#listed.size < LISTED_MAX)
      this.#listed.add(shorten(error.replace(/[\s\p{Cc}]+/gu, ' '), LINE_CHARS))
  }

  /** Returns them in one line; null if there were none. A user's command has met errors only if it says so by its exit code. */
  text(exitCode: number): string | null {
    const { service, recipe } = this.#dump
    const subject = `the load of the dump of "${service}"`
    const list = [...this.#listed].map((each) => `[${each}]`).join(' ')
    if (recipe === 'command' || this.#count === 0)
      return exitCode === 0 ? null : `${subject} has ended with exit code ${exitCode}${list && `: ${list}`}`
    const rest = this.#count > this.#listed.size ? ', among them' : ':'
    return `${subject} has gone on after ${counted(this.#count, 'error')}${rest} ${list}`
  }
}
