import { hash } from 'node:crypto'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { spanOf, toText } from '../../../runtime/ipv4-subnets.ts'
import { parseJson } from '../../../runtime/json.ts'
import { readOrEmpty } from '../../../runtime/read.ts'

/** So many addresses are remembered after their containers have ended. */
const FORMER_MAX = 1000
/** People who choose an address themselves like the last ones of a subnet, so this share of it is left alone. */
const SPARED_AT_END = 1 / 16

/** Which run of a container has, or last had, which second address. An address is given out again as late as possible. */
export class AddressBook {
  readonly #path: string
  /** By address, the name of the run. The oldest comes first. */
  readonly #owners: Map<string, string>

  /** Reads the file. A missing or damaged one counts as empty. */
  constructor(path: string) {
    const stored = parseJson(readOrEmpty(path))
    const isEntry = (each: unknown): boolean =>
      Array.isArray(each) && each.length === 2 && each.every((text) => typeof text === 'string')
    this.#path = path
    this.#owners = new Map(Array.isArray(stored) ? stored.filter(isEntry) : [])
  }

  addressOf(run: string): string | undefined {
    return this.#owners.entries().find(([, owner]) => owner === run)?.[0]
  }

  /**
   * Gives a run an address in the upper half of a subnet, where Docker comes last. Returns null if none is free.
   * @param living the runs that have not ended
   * @param taken the addresses that Docker has given out
   */
  assign(
    run: string,
    subnet: string,
    living: ReadonlySet<string>,
    taken: ReadonlySet<string>,
  ): string | null {
    const { first, end } = spanOf(subnet)
    const [middle, count] = [(first + end) / 2, (end - first) * (1 / 2 - SPARED_AT_END)]
    const start = hash('sha256', run, 'buffer').readUInt32BE()
    const former = [...this.#owners].flatMap(([address, owner]) => (living.has(owner) ? [] : address))
    const used = new Set<string>()
    let found: string | undefined
    for (let step = 0; step < count && found === undefined; step++) {
      const address = toText(middle + ((start + step) % count))
      if (taken.has(address)) continue
      if (this.#owners.has(address)) used.add(address)
      else found = address
    }
    found ??= former.find((address) => used.has(address))
    if (found === undefined) return null
    for (const address of [found, ...former.slice(0, -FORMER_MAX)]) this.#owners.delete(address)
    this.#owners.set(found, run)
    return found
  }

  /** Notes that somebody unknown has an address. */
  markForeign(address: string): void {
    this.#owners.set(address, '')
  }

  /** @throws errors of the file system */
  async save(): Promise<void> {
    await replaceFile(this.#path, JSON.stringify([...this.#owners]))
  }
}
