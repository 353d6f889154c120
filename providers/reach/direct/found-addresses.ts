import { replaceFile } from '../../../runtime/atomic-file.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { readOrEmpty } from '../../../runtime/read.ts'

/** Keeps the second addresses that have answered, so that the next run of the agent has its direct routes in its first document. */
export class FoundAddresses {
  readonly #path: string
  readonly #inherited: Map<string, unknown>

  /** Reads the file. A missing or damaged one counts as empty. */
  constructor(path: string) {
    this.#path = path
    this.#inherited = new Map(Object.entries(fieldsOf(parseJson(readOrEmpty(path)))))
  }

  /** Returns what an earlier run has found for a route, but only once: a route that begins again may have lost its address. */
  take(route: string): string | null {
    const address = this.#inherited.get(route)
    this.#inherited.delete(route)
    return typeof address === 'string' ? address : null
  }

  /** Replaces the file. @param addresses by route @throws errors of the file system */
  async save(addresses: Iterable<readonly [string, string]>): Promise<void> {
    await replaceFile(this.#path, JSON.stringify(Object.fromEntries(addresses)))
  }
}
