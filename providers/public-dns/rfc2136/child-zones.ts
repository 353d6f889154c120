import { DnsWriterError } from '../errors.ts'
import { ancestry } from '../plan/names.ts'
import { isWritableName } from '../writing/obstacles.ts'
import type { DnsConnection } from './connection.ts'
import type { WireRecord } from './wire.ts'

/** How many names that were asked about before, or have records, are asked about in one read. More would delay a failover. */
const REPEATS_MAX = 16

/**
 * Finds the zones that the server holds below ours. The parent needs no NS record for them, and takes updates for their names,
 * but the server never answers with those records.
 */
export class ChildZones {
  /** The NS records that the server answered for each name, the oldest answer first. */
  readonly #answers = new Map<string, readonly WireRecord[]>()

  /** The NS records of the child zones that hold any of `names`. A name without `standing` records is asked about at once. */
  async find(
    connection: DnsConnection,
    names: readonly string[],
    standing: readonly WireRecord[],
  ): Promise<readonly WireRecord[]> {
    const { zone } = connection
    const candidates = new Set(
      names
        .flatMap(ancestry)
        .filter((name) => name !== zone && !name.startsWith('*') && isWritableName(name, zone)),
    )
    for (const name of this.#answers.keys()) if (!candidates.has(name)) this.#answers.delete(name)
    const inUse = new Set(standing.flatMap(({ name }) => ancestry(name)))
    const unasked = candidates.difference(this.#answers)
    const inTurn = [...[...unasked].filter((name) => inUse.has(name)), ...this.#answers.keys()]
    for (const name of [...unasked.difference(inUse), ...inTurn.slice(0, REPEATS_MAX)]) {
      const last = this.#answers.get(name) ?? []
      this.#answers.delete(name)
      try {
        this.#answers.set(name, await connection.lookUp(name, 'NS'))
      } catch (error) {
        // A child zone that is broken, or closed to this host, must not stop the parent.
        if (!(error instanceof DnsWriterError)) throw error
        this.#answers.set(name, last)
        if (error.code === 'DNS_UNAVAILABLE') break
      }
    }
    return [...this.#answers.values()].flat()
  }
}
