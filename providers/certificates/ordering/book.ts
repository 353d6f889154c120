import {
  type CallOptions,
  type ConsensusClient,
  type Consistency,
  type KvOperation,
  keyToText,
  textToKey,
} from '../../../consensus/client.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import type { Challenge, Solver } from './solver.ts'
import type { OrderProblem, TrialResult } from './status.ts'
import type { RenewalRecord } from './timing.ts'

/** The state of the attempts to obtain one certificate. The record is removed when the certificate is stored. */
export interface AttemptsRecord {
  readonly directory: string
  /** `digestOf` the settings of the last attempt. */
  readonly settings: string
  /** The ModifyIndex of the operator's request that the last attempt has handled; 0 if there was no request. */
  readonly request: number
  readonly attemptAt: number
  readonly nextAttemptAt: number
  readonly failures: number
  /** How many attempts in a row have started without a result: the running attempt, and those that were interrupted. */
  readonly unfinished: number
  /** Set after a failed validation. The next attempt then validates the name at the staging CA first. */
  readonly isStaged: boolean
  readonly problem?: OrderProblem | undefined
  /** The open order. Its private key is stored as a pending key in the `CertificateStore`. */
  readonly order?: StoredOrder | undefined
}

/** An order that a CA has opened. `account` is the URL of the ACME account that owns the order. */
export interface StoredOrder {
  readonly url: string
  readonly account: string
  readonly challenge: Solver['type']
  readonly openedAt: number
}

/** Consecutive failures that would affect every name, for example because the CA is down. */
interface Outage extends Pick<AttemptsRecord, 'directory' | 'settings' | 'failures'> {
  readonly at: number
  readonly problem: OrderProblem
}

/** The records of ordering by kind. Times are milliseconds since the epoch. */
export interface OrderRecordTypes {
  /** By name: the names requested with `certificates order`. This is the only kind that is backed up. */
  readonly asked: { readonly at: number }
  /** By id of the order. */
  readonly attempts: AttemptsRecord
  /** By id of the order: an operator has requested an immediate attempt. `isRenewal` forces it even if no renewal is due. */
  readonly requests: { readonly at: number; readonly isRenewal: boolean }
  /** By id of the certificate. */
  readonly renewals: RenewalRecord
  /** By `limitName`: pauses that a CA has asked for. */
  readonly limits: { readonly until: number; readonly problem: OrderProblem }
  /** A single record, named `ca`. */
  readonly outage: Outage
  /** A single record, named `attempts`, which limits the rate of new orders. Each paced attempt moves `at` forward by `PACE_MS`. */
  readonly pace: { readonly at: number }
  /**
   * By token: the challenges that a solver may have published, and that must therefore be withdrawn. A solver stores the
   * published responses separately. `owner` is the id of an order, or the name of another task of the dispatcher.
   */
  readonly challenges: Challenge & { readonly type: string; readonly owner: string; readonly at: number }
  /** By finding code: a fault of a solver in spite of which the CA was asked to validate (see `tolerated-faults.ts`). */
  readonly doubts: {
    readonly name: string
    readonly type: string
    readonly message: string
    readonly at: number
  }
  /** By a random id: a request for a trial, to which the lease holder adds the result. */
  readonly trials: { readonly name: string; readonly at: number; readonly result?: TrialResult }
}

type Kind = keyof OrderRecordTypes

/** All records at one moment. `index` is the ModifyIndex. */
export type OrderRecords = {
  readonly [K in Kind]: ReadonlyMap<string, OrderRecordTypes[K] & { readonly index: number }>
}

const problem = { code: '', message: '' }
const EXAMPLES: OrderRecordTypes = {
  asked: { at: 0 },
  attempts: {
    directory: '',
    settings: '',
    request: 0,
    attemptAt: 0,
    nextAttemptAt: 0,
    failures: 0,
    unfinished: 0,
    isStaged: false,
  },
  requests: { at: 0, isRenewal: false },
  renewals: { fingerprint: '', issuedAt: 0, early: 0, askAt: 0 },
  limits: { until: 0, problem },
  outage: { directory: '', settings: '', failures: 0, at: 0, problem },
  pace: { at: 0 },
  challenges: { name: '', token: '', keyAuthorization: '', type: '', owner: '', at: 0 },
  doubts: { name: '', type: '', message: '', at: 0 },
  trials: { name: '', at: 0 },
}

/**
 * Reads and writes the records of ordering in the replicated state; private keys are in the `CertificateStore`. `setting`,
 * `replacing`, `removing` and `expecting` only build operations, which the caller commits together with `write`.
 */
export class OrderBook {
  readonly #keys: { readonly backedUp: string; readonly transient: string }
  readonly #client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>

  constructor(
    keys: { readonly backedUp: string; readonly transient: string },
    { client }: { readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'> },
  ) {
    this.#keys = { backedUp: `${keys.backedUp}ordering/`, transient: `${keys.transient}ordering/` }
    this.#client = client
  }

  /** Reads all records, and skips those that cannot be decoded. @throws ConsensusError as `ConsensusClient.read` */
  async read(consistency: Consistency, call: CallOptions = {}): Promise<OrderRecords> {
    const { view } = await this.#client.read(consistency, call)
    const all = <K extends Kind>(kind: K) => {
      const prefix = this.#key(kind, '')
      const records = new Map<string, OrderRecordTypes[K] & { readonly index: number }>()
      for (const { key, value, modifyIndex: index } of view.kvList(prefix)) {
        const record = parseLike(EXAMPLES[kind], value)
        if (record !== null) records.set(keyToText(key.slice(prefix.length)), { ...record, index })
      }
      return records
    }
    return {
      asked: all('asked'),
      attempts: all('attempts'),
      requests: all('requests'),
      renewals: all('renewals'),
      limits: all('limits'),
      outage: all('outage'),
      pace: all('pace'),
      challenges: all('challenges'),
      doubts: all('doubts'),
      trials: all('trials'),
    }
  }

  /** Calls `listener` after each change of a record of these kinds. Returns the function that ends the subscription. */
  onChange(kinds: readonly Kind[], listener: () => void): () => void {
    const stops = kinds.map((kind) =>
      this.#client.watch({ kind: 'prefix', prefix: this.#key(kind, '') }, listener),
    )
    return () => {
      for (const stop of stops) stop()
    }
  }

  setting<K extends Kind>(
    kind: K,
    name: string,
    record: OrderRecordTypes[K],
  ): KvOperation & { readonly verb: 'set' } {
    const value = Buffer.from(JSON.stringify({ ...record, index: undefined }))
    return { verb: 'set', key: this.#key(kind, name), value, flags: 0n }
  }

  /** Builds a write that fails the transaction unless the record has this index. Index 0 means that the record must not exist. */
  replacing<K extends Kind>(kind: K, name: string, record: OrderRecordTypes[K], index: number): KvOperation {
    return { ...this.setting(kind, name, record), verb: 'cas', index }
  }

  /** Builds the deletion of a record. With `index`, the transaction fails if the record has changed. */
  removing(kind: Kind, name: string, index?: number): KvOperation {
    const key = this.#key(kind, name)
    return index === undefined ? { verb: 'delete', key } : { verb: 'delete-cas', key, index }
  }

  /** Builds a check that fails the transaction unless the record has this index. */
  expecting(kind: Kind, name: string, index: number): KvOperation {
    return { verb: 'check-index', key: this.#key(kind, name), index }
  }

  /**
   * Commits the operations in one transaction. Returns the new index of the written records, or null if a condition has failed.
   * @throws ConsensusError as `propose`
   */
  async write(operations: readonly KvOperation[], call: CallOptions): Promise<number | null> {
    const { ok, index } = await this.#client.propose({ type: 'kv.txn', operations }, call)
    return ok ? index : null
  }

  #key(kind: Kind, name: string): string {
    return textToKey(`${this.#keys[kind === 'asked' ? 'backedUp' : 'transient']}${kind}/${name}`)
  }
}
