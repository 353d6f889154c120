import type { CommandResult } from './types.ts'

/** Maximum number of proposers remembered. The one that was silent for longest is forgotten first. */
const ORIGINS_MAX = 1024
/** A snapshot record holds results of about this size plus one more, so that it fits into a network frame. */
const RECORD_BYTES = 1 << 20
const RESULT_OVERHEAD_BYTES = 128

interface Origin {
  acknowledged: number
  lastIndex: number
  results: Map<number, CommandResult>
}

/** One proposer in a snapshot, with all its results or some of them. */
export interface OriginRecord {
  readonly origin: string
  readonly acknowledged: number
  readonly lastIndex: number
  readonly results: readonly (readonly [number, CommandResult])[]
}

/**
 * Drops the results below `acknowledged`. If most may go, the others move to a new map. A map that lives long is in V8's old
 * generation, and leaves its garbage there whenever it grows or shrinks.
 */
function forget(entry: Origin, acknowledged: number): void {
  if (2 * (acknowledged - entry.acknowledged) < entry.results.size) {
    for (let known = entry.acknowledged; known < acknowledged; known++) entry.results.delete(known)
  } else {
    const staying = new Map<number, CommandResult>()
    entry.results.forEach((result, known) => {
      if (known >= acknowledged) staying.set(known, result)
    })
    entry.results = staying
  }
  entry.acknowledged = acknowledged
}

/**
 * Results of proposals that may be repeated, so that a repeated one is applied once and gets the same answer (thesis
 * §6.3, failure catalog B28). They are part of the replicated state and the same on every node.
 */
export class Deduplication {
  readonly #origins = new Map<string, Origin>()
  #newest: Origin | undefined

  /** The result if the proposal was applied before, or undefined. */
  find(origin: string, sequence: number): CommandResult | undefined {
    return this.#origins.get(origin)?.results.get(sequence)
  }

  /**
   * True if the proposer has said that it has this result. The proposal is then a late duplicate that nobody waits for.
   */
  isSettled(origin: string, sequence: number): boolean {
    return sequence < (this.#origins.get(origin)?.acknowledged ?? 0)
  }

  record(origin: string, sequence: number, acknowledged: number, result: CommandResult): void {
    const entry = this.#origins.get(origin) ?? { acknowledged: 0, lastIndex: 0, results: new Map() }
    // Deleted first, so that the map stays ordered by last use.
    if (entry !== this.#newest) {
      this.#origins.delete(origin)
      this.#origins.set(origin, entry)
      this.#newest = entry
    }
    entry.lastIndex = result.index
    entry.results.set(sequence, result)
    if (acknowledged > entry.acknowledged) forget(entry, acknowledged)
    if (this.#origins.size > ORIGINS_MAX) {
      const oldest = this.#origins.keys().next().value
      if (oldest !== undefined) this.#origins.delete(oldest)
    }
  }

  records(): OriginRecord[] {
    return [...this.#origins].flatMap(([origin, { acknowledged, lastIndex, results }]) =>
      inParts([...results]).map((part) => ({ origin, acknowledged, lastIndex, results: part })),
    )
  }

  restore(record: OriginRecord): void {
    const { origin, acknowledged, lastIndex } = record
    const results = this.#origins.get(origin)?.results ?? new Map<number, CommandResult>()
    for (const [sequence, result] of record.results) results.set(sequence, result)
    this.#origins.set(origin, { acknowledged, lastIndex, results })
  }
}

/** Answers at least one part, even an empty one: a proposer without results is remembered too. */
function inParts(results: OriginRecord['results']): OriginRecord['results'][] {
  let part: (readonly [number, CommandResult])[] = []
  const parts = [part]
  let bytes = 0
  for (const result of results) {
    if (bytes >= RECORD_BYTES) {
      part = []
      parts.push(part)
      bytes = 0
    }
    part.push(result)
    bytes += sizeOf(result[1])
  }
  return parts
}

function sizeOf({ error, transaction }: CommandResult): number {
  let bytes = RESULT_OVERHEAD_BYTES + (error?.length ?? 0)
  for (const { key, value } of transaction?.results ?? [])
    bytes += key.length + value.length + RESULT_OVERHEAD_BYTES
  for (const { what } of transaction?.errors ?? []) bytes += what.length + RESULT_OVERHEAD_BYTES
  return bytes
}
