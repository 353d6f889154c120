import type { Logger } from 'pino'
import { type ConsensusClient, type KvOperation, LEASE_PREFIX, textToKey } from '../../../consensus/client.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import { RoleError } from '../errors.ts'
import type { SetRecord } from './types.ts'

/** The lease of a service is the key `constellation/lease/replicate/SERVICE`. */
export const REPLICATE_LEASES = 'replicate/'

const EXAMPLE: SetRecord = { database: '', stage: 'formed', founders: [''], id: '' }
/** Stands for a value that this release cannot read. It must not count as no set. */
const UNREADABLE: SetRecord = { database: 'another database', stage: 'formed', founders: [], id: '' }

/** The key of the lease of a service. Its ModifyIndex is the fencing token. */
export function leaseKey(service: string): string {
  return textToKey(LEASE_PREFIX + REPLICATE_LEASES + encodeURIComponent(service))
}

/**
 * Which services have a set. Each record is kept twice: cluster snapshots carry one key to a new cluster, and the other survives the restore
 * of a snapshot that is older than the set.
 */
export class SetRecords {
  readonly #client: ConsensusClient
  /** The prefix that a restore leaves untouched comes first, so its record takes precedence. */
  readonly #prefixes: readonly string[]
  readonly #maps: readonly RecordMap<SetRecord>[]
  #isLoaded = false

  constructor(
    keys: { readonly backedUp: string; readonly transient: string },
    { client, log }: { readonly client: ConsensusClient; readonly log: Logger },
  ) {
    this.#client = client
    this.#prefixes = [keys.transient, keys.backedUp]
    this.#maps = this.#prefixes.map(
      (prefix) =>
        new RecordMap(
          { prefix, decode: ({ value }) => parseLike(EXAMPLE, value) ?? UNREADABLE },
          { client, log },
        ),
    )
  }

  async start(): Promise<void> {
    for (const map of this.#maps) await map.start()
    this.#isLoaded = true
  }

  async stop(): Promise<void> {
    for (const map of this.#maps) await map.stop()
  }

  /** Returns the record of a service from this node's state: null if there is none, and undefined before the start. */
  get(service: string): SetRecord | null | undefined {
    if (!this.#isLoaded) return undefined
    return this.#maps.map(({ values }) => values.get(service)).find((each) => each !== undefined) ?? null
  }

  /** False if a restore has left only one of the two keys. */
  isWhole(service: string): boolean {
    return new Set(this.#maps.map(({ values }) => JSON.stringify(values.get(service)))).size === 1
  }

  /** Resolves when `get` has every acknowledged write. @throws ConsensusError without a quorum */
  async refresh(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#maps.map((map) => map.refresh('consistent', { signal })))
  }

  /** @throws RoleError `ROL_REFUSED` if the lease has passed on, or ConsensusError */
  async write(service: string, record: SetRecord, fencingToken: number, signal: AbortSignal): Promise<void> {
    const value = Buffer.from(JSON.stringify(record))
    const operations: KvOperation[] = [
      { verb: 'check-index', key: leaseKey(service), index: fencingToken },
      ...this.#keysOf(service).map((key) => ({ verb: 'set' as const, key, value, flags: 0n })),
    ]
    const { ok } = await this.#client.propose({ type: 'kv.txn', operations }, { signal })
    if (!ok) throw new RoleError('ROL_REFUSED', 'the store has refused the record of the set')
  }

  /** Deletes the record, so that fresh copies may form a new set. @throws ConsensusError */
  async forget(service: string, call: Parameters<ConsensusClient['propose']>[1]): Promise<void> {
    const operations = this.#keysOf(service).map((key) => ({ verb: 'delete' as const, key }))
    await this.#client.propose({ type: 'kv.txn', operations }, call)
  }

  #keysOf(service: string): readonly string[] {
    return this.#prefixes.map((prefix) => textToKey(prefix + service))
  }
}
