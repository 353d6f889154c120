import type { EtcdSettings } from '../engines/types.ts'
import { Endpoints } from './endpoints.ts'
import { message, type ProtobufFields } from './protobuf.ts'

/** The field numbers in this file are those of etcd's rpc.proto and kv.proto. */
const COMPARE = { equal: 0, greater: 1, modRevision: 2, value: 3 }
const NO_DELETES = 1
/** A small read that takes longer means that the member hangs. Its failure ends the other calls as well. */
const SMALL_MS = 1500
const LARGE_MS = 10_000
const PAGE_KEYS = 1000

/** A key in etcd, without the prefix. */
export interface Stored {
  readonly key: string
  readonly value: Uint8Array
  /** The revision of its last write, and how often it was written. */
  readonly revision: number
  readonly version: number
}

/** From the first key up to, and without, the second. */
export type Span = readonly [string, string]

/** A missing key has the revision 0. */
type Condition = { readonly key: string } & (
  | { readonly value: string }
  | { readonly revision: number }
  | { readonly revisionMin: number }
)

export interface Change {
  readonly when?: readonly Condition[]
  readonly put?: Readonly<Record<string, string | Uint8Array>>
  readonly remove?: readonly Span[]
}

/** All keys below `folder/`. */
export function below(folder: string): Span {
  return [`${folder}/`, `${folder}0`]
}

export function isNoSpace(error: unknown): boolean {
  return /database space exceeded/.test(String(error))
}

export function isTooLarge(error: unknown): boolean {
  return /request is too large|message larger than max/.test(String(error))
}

/** The keys below the prefix of a cluster. Each call is one attempt, and throws an Error in etcd's words. Reads are linearizable. */
export class Keyspace {
  readonly endpoints: Endpoints
  readonly prefix: string

  constructor(settings: EtcdSettings) {
    this.endpoints = new Endpoints(settings)
    this.prefix = settings.prefix
  }

  /** A small key, and the revision of the whole store at that moment. */
  async get(key: string): Promise<{ readonly found: Stored | undefined; readonly revision: number }> {
    const answer = await this.#call('KV/Range', message({ 1: this.prefix + key }), SMALL_MS)
    return { found: answer.repeated(2).map(this.#stored)[0], revision: answer.inner(1).number(3) }
  }

  /** The keys of a span in their order. Each page is of its own moment, so no compaction can interrupt this. */
  async list([first, end]: Span, pageKeys = PAGE_KEYS): Promise<Stored[]> {
    const all: Stored[] = []
    for (let from = first; ; from = `${all.at(-1)?.key}\0`) {
      const page = await this.#call(
        'KV/Range',
        message({ ...this.#span([from, end]), 3: pageKeys }),
        LARGE_MS,
      )
      all.push(...page.repeated(2).map(this.#stored))
      if (page.number(3) === 0) return all
    }
  }

  /** One transaction. Answers its revision, or null if a condition did not hold. */
  async change({ when = [], put = {}, remove = [] }: Change): Promise<number | null> {
    const operations = [
      ...Object.entries(put).map(([key, value]) =>
        message({ 2: message({ 1: this.prefix + key, 2: value }) }),
      ),
      ...remove.map((span) => message({ 3: message(this.#span(span)) })),
    ]
    const answer = await this.#call(
      'KV/Txn',
      message({ 1: when.map(this.#compare), 2: operations }),
      LARGE_MS,
    )
    return answer.number(2) === 0 ? null : answer.inner(1).number(3)
  }

  /** Tells every write to a span from a revision on, in order, until something fails. */
  async watch(span: Span, revision: number, onWrites: (writes: readonly Stored[]) => void): Promise<never> {
    const connection = await this.endpoints.connection()
    const request = message({ 1: message({ ...this.#span(span), 3: revision, 5: NO_DELETES }) })
    return connection.watch(request, (answer) => {
      if (answer.number(4) !== 0) throw new Error(answer.text(6) || 'a compaction has overtaken the watch')
      onWrites(answer.repeated(11).map((event) => this.#stored(event.inner(2))))
    })
  }

  async #call(method: string, request: Buffer, timeoutMs: number): Promise<ProtobufFields> {
    const connection = await this.endpoints.connection()
    try {
      return await connection.call(method, request, timeoutMs)
    } catch (error) {
      if (!isNoSpace(error) && !isTooLarge(error)) this.endpoints.drop(error as Error, connection)
      throw error
    }
  }

  #span([from, end]: Span): Record<number, string> {
    return { 1: this.prefix + from, 2: this.prefix + end }
  }

  readonly #compare = (condition: Condition): Buffer => {
    const key = this.prefix + condition.key
    if ('value' in condition)
      return message({ 1: COMPARE.equal, 2: COMPARE.value, 3: key, 7: condition.value })
    if ('revision' in condition)
      return message({ 1: COMPARE.equal, 2: COMPARE.modRevision, 3: key, 6: condition.revision })
    return message({ 1: COMPARE.greater, 2: COMPARE.modRevision, 3: key, 6: condition.revisionMin - 1 })
  }

  readonly #stored = (pair: ProtobufFields): Stored => ({
    key: pair.text(1).slice(this.prefix.length),
    value: pair.bytes(5),
    revision: pair.number(3),
    version: pair.number(4),
  })
}
