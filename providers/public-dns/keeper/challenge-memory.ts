import { isDeepStrictEqual } from 'node:util'
import {
  type ConsensusClient,
  DNS_JOURNAL_PREFIX,
  isOwnOrOrigin,
  textToKey,
} from '../../../consensus/client.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import type { DnsWriter } from '../writer.ts'
import { type GuardedCall, setUnderLease } from './memory.ts'
import type { ChallengeRequest, ChallengeValue } from './requests.ts'

/** A TXT value that the cluster has written or is about to write. */
export interface ChallengeEntry extends ChallengeValue {
  /** The fencing token of the lease `certificates` under which it was last asked for. */
  readonly token: number
  /** False once the value is to go. */
  readonly isOpen: boolean
  /** It was asked for despite a wildcard. */
  readonly mayHide: boolean
}

/** A value that nobody has asked for in this time belongs to a holder that died. */
export const OPEN_MS_MAX = 15 * 60_000
/** With names of full length, so many fit the value of one key. */
const ENTRIES_MAX = 500

const keyOf = ({ name, value, isOpen }: ChallengeEntry): string => `${name} ${value} ${isOpen}`
const isSame = (a: ChallengeValue, b: ChallengeValue): boolean => a.name === b.name && a.value === b.value

/**
 * A write-ahead record of the TXT values and stand-ins in one zone. A value has no marker, so only this tells it from that of another
 * ACME client. It is a key of the store, so the next holder of `dns_writer` cleans up. One instance serves one tenure of that lease.
 */
export class ChallengeMemory {
  entries: readonly ChallengeEntry[] = []
  /** The names whose addresses are only stand-ins. */
  standIns: readonly string[] = []
  readonly #key: string
  readonly #client: ConsensusClient
  readonly #now: () => number
  #cluster = ''
  #stored: Pick<ChallengeMemory, 'entries' | 'standIns'> = { entries: [], standIns: [] }
  /** When this holder first saw each entry in its state, or was last asked for it. */
  #since = new Map<string, number>()

  constructor(
    { kind, zone }: DnsWriter,
    { client, now }: { readonly client: ConsensusClient; readonly now: () => number },
  ) {
    this.#key = textToKey(`${DNS_JOURNAL_PREFIX}challenges/${kind}/${zone}`)
    this.#client = client
    this.#now = now
  }

  /** Reads this node's copy of the store, which the caller has just brought up to date. Changes that were not saved are lost. */
  async load(cluster: string, signal: AbortSignal): Promise<void> {
    const { view } = await this.#client.read('stale', { signal })
    const found = fieldsOf(parseJson(Buffer.from(view.kvGet(this.#key)?.value ?? []).toString()))
    const isOurs = typeof found.cluster === 'string' && isOwnOrOrigin(cluster, found.cluster)
    this.#cluster = cluster
    this.entries = isOurs && Array.isArray(found.entries) ? found.entries : []
    this.standIns = isOurs && Array.isArray(found.standIns) ? found.standIns : []
    this.#stored = { entries: this.entries, standIns: this.standIns }
    this.#since = new Map(this.entries.map(keyOf).map((key) => [key, this.#since.get(key) ?? this.#now()]))
    this.close((entry) => this.ageOf(entry) >= OPEN_MS_MAX)
  }

  /** Opens and closes values. An earlier holder of `certificates` changes none that a later one has asked for. */
  take({ add, remove, token, despiteWildcardAt }: ChallengeRequest): void {
    this.close((entry) => entry.token <= token && remove.includes(entry.value))
    for (const { name, value } of add) {
      const known = this.entries.find((each) => isSame(each, { name, value }))
      const others = this.entries.filter((each) => each !== known)
      if ((known?.token ?? token) > token || others.length >= ENTRIES_MAX) continue
      // The next holder repeats the plain request first, while the CA may be looking.
      const mayHide = despiteWildcardAt !== undefined || (known?.isOpen === true && known.mayHide)
      const entry = { name, value, token, isOpen: true, mayHide }
      this.entries = [...others, entry]
      this.#since.set(keyOf(entry), this.#now())
    }
  }

  /** Marks the chosen values as those that are to go. */
  close(isChosen: (entry: ChallengeEntry) => boolean): void {
    this.entries = this.entries.map((entry) =>
      entry.isOpen && isChosen(entry) ? { ...entry, isOpen: false } : entry,
    )
  }

  /** Forgets the chosen values after `afterMs`, and sooner if room gets scarce. */
  forget(isChosen: (entry: ChallengeEntry) => boolean, afterMs: number): void {
    const oldestFirst = this.entries.filter(isChosen)
    const surplus = this.entries.length - ENTRIES_MAX / 2
    const gone = new Set(oldestFirst.filter((entry, i) => i < surplus || this.ageOf(entry) >= afterMs))
    this.entries = this.entries.filter((entry) => !gone.has(entry))
  }

  /** Whether the store had this value at the last `load`. If not, it was never written. */
  wasStored(value: ChallengeValue): boolean {
    return this.#stored.entries.some((entry) => isSame(entry, value))
  }

  /** For how many milliseconds this holder has known the entry in its state. */
  ageOf(entry: ChallengeEntry): number {
    return this.#now() - (this.#since.get(keyOf(entry)) ?? this.#now())
  }

  /** @throws as `setUnderLease` */
  async save(call: GuardedCall): Promise<void> {
    const next = { entries: this.entries, standIns: this.standIns }
    if (isDeepStrictEqual(next, this.#stored)) return
    await setUnderLease(this.#client, this.#key, { cluster: this.#cluster, ...next }, call)
  }
}
