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

/** The attempts to get one certificate. It is removed when the certificate is stored. */
export interface AttemptsRecord {
  readonly directory: string
  /** `digestOf` the settings of the last attempt. */
  readonly settings: string
  /** The index of the request that the last attempt has answered; 0 without one. */
  readonly request: number
  readonly attemptAt: number
  readonly nextAttemptAt: number
  readonly failures: number
  /** Attempts in a row that have begun and not ended: the present one, and those of dead holders. */
  readonly unfinished: number
  /** The CA has failed to validate, so the next attempt asks the staging CA first. */
  readonly isStaged: boolean
  readonly problem?: OrderProblem | undefined
  /** The open order. Its key waits in the store. */
  readonly order?: StoredOrder | undefined
}

/** An order that a CA has opened for the account with this URL. */
export interface StoredOrder {
  readonly url: string
  readonly account: string
  readonly challenge: Solver['type']
  readonly openedAt: number
}

/** Failures in a row that every name would meet, such as a CA that is down. */
interface Outage extends Pick<AttemptsRecord, 'directory' | 'settings' | 'failures'> {
  readonly at: number
  readonly problem: OrderProblem
}

/** The records of ordering by kind. Times are milliseconds since the epoch. */
export interface OrderRecordTypes {
  /** By name: what `certificates order` has asked for. Only these are backed up. */
  readonly asked: { readonly at: number }
  /** By id of the order. */
  readonly attempts: AttemptsRecord
  /** By id of the order: an operator wants an attempt now, and with `isRenewal` also if nothing is due. */
  readonly requests: { readonly at: number; readonly isRenewal: boolean }
  /** By id of the certificate. */
  readonly renewals: RenewalRecord
  /** By `limitName`: pauses that a CA has asked for. */
  readonly limits: { readonly until: number; readonly problem: OrderProblem }
  /** One, named `ca`. */
  readonly outage: Outage
  /** One, named `attempts`: when the attempts so far would have ended at the steady pace. */
  readonly pace: { readonly at: number }
  /** By token: answers that may be published. `owner` is the id of an order, or else names the job. */
  readonly challenges: Challenge & { readonly type: string; readonly owner: string; readonly at: number }
  /** By code: a fault that the solver of this type has met with this name, and in spite of which the CA was asked. */
  readonly doubts: {
    readonly name: string
    readonly type: string
    readonly message: string
    readonly at: number
  }
  /** By a random id. */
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

/** What ordering keeps in the replicated state, but for secrets. A change is an operation for a `kv.txn`. */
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

  /** A record of another form counts as missing. @throws ConsensusError as `ConsensusClient.read` */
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

  /** Makes the transaction fail unless the record has this index, or with 0 is missing. */
  replacing<K extends Kind>(kind: K, name: string, record: OrderRecordTypes[K], index: number): KvOperation {
    return { ...this.setting(kind, name, record), verb: 'cas', index }
  }

  /** With `index` it makes the transaction fail if the record has changed. */
  removing(kind: Kind, name: string, index?: number): KvOperation {
    const key = this.#key(kind, name)
    return index === undefined ? { verb: 'delete', key } : { verb: 'delete-cas', key, index }
  }

  /** Makes the transaction fail unless the record has this index. */
  expecting(kind: Kind, name: string, index: number): KvOperation {
    return { verb: 'check-index', key: this.#key(kind, name), index }
  }

  /** Answers the index that the written records have now; null if a condition has failed. @throws ConsensusError as `propose` */
  async write(operations: readonly KvOperation[], call: CallOptions): Promise<number | null> {
    const { ok, index } = await this.#client.propose({ type: 'kv.txn', operations }, call)
    return ok ? index : null
  }

  #key(kind: Kind, name: string): string {
    return textToKey(`${this.#keys[kind === 'asked' ? 'backedUp' : 'transient']}${kind}/${name}`)
  }
}
