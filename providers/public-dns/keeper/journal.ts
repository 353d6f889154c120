import { isDeepStrictEqual } from 'node:util'
import {
  type ConsensusClient,
  DNS_JOURNAL_PREFIX,
  isOwnOrOrigin,
  textToKey,
} from '../../../consensus/client.ts'
import { Backoff } from '../../../runtime/backoff.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import type { Problem } from '../plan/desired.ts'
import type { Step } from '../plan/planner.ts'
import type { AddressSet, DnsWriter, StandingRecord } from '../writer.ts'
import { indexSets } from '../writing/records.ts'
import { type GuardedCall, setUnderLease } from './memory.ts'

/** How long a write without an answer may still take effect. */
const WATCH_MS = 5 * 60_000
const REPEAT = { firstMs: 500, maxMs: 60_000 }

const keyOf = ({ name, type }: Pick<AddressSet, 'name' | 'type'>): string => `${name} ${type}`

/**
 * A write-ahead record of the foreign addresses that a write may delete. It is a key of the store, so the next holder of the lease
 * can put them back. An entry whose addresses are safe stays without values until the cluster's own change has succeeded: the failed
 * write may have taken the cluster's address, and the name would look like somebody else's.
 *
 * One instance serves one tenure of the lease. The methods that write throw as `setUnderLease` does.
 */
export class DeletionJournal {
  readonly #key: string
  readonly #client: ConsensusClient
  readonly #now: () => number
  #cluster = ''
  #entries: readonly AddressSet[] = []
  /** When this holder first saw each entry, or last sent a write for it that got no answer. */
  #since = new Map<string, number>()
  readonly #repeat = new Backoff(REPEAT)

  constructor(
    { kind, zone }: DnsWriter,
    { client, now }: { readonly client: ConsensusClient; readonly now: () => number },
  ) {
    this.#key = textToKey(`${DNS_JOURNAL_PREFIX}${kind}/${zone}`)
    this.#client = client
    this.#now = now
  }

  /** The names whose change is not finished. */
  get names(): ReadonlySet<string> {
    return new Set(this.#entries.map(({ name }) => name))
  }

  /** Reads this node's copy of the store, which the caller has just brought up to date. */
  async load(cluster: string, signal: AbortSignal): Promise<void> {
    const { view } = await this.#client.read('stale', { signal })
    const found = fieldsOf(parseJson(Buffer.from(view.kvGet(this.#key)?.value ?? []).toString()))
    const isOurs = typeof found.cluster === 'string' && isOwnOrOrigin(cluster, found.cluster)
    this.#cluster = cluster
    this.#entries = isOurs && Array.isArray(found.entries) ? found.entries : []
    this.#since = new Map(this.#entries.map(keyOf).map((key) => [key, this.#since.get(key) ?? this.#now()]))
  }

  /** As `FencingContext.protect`. */
  async protect(set: AddressSet, call: GuardedCall): Promise<() => Promise<void>> {
    const key = keyOf(set)
    const put = (values: readonly string[]) =>
      this.#store([...this.#entries.filter((entry) => keyOf(entry) !== key), { ...set, values }], call)
    // An earlier write may still be on its way, so the end of this one does not release its addresses.
    const earlier = this.#entries.find((entry) => keyOf(entry) === key)?.values ?? []
    const since = this.#since.get(key) ?? this.#now()
    await put([...new Set([...earlier, ...set.values])].sort())
    this.#since.set(key, this.#now())
    return () => {
      this.#since.set(key, since)
      return put(earlier)
    }
  }

  /** Tells of the addresses that are missing from the zone. */
  problems(records: readonly StandingRecord[]): readonly Problem[] {
    return this.#lost(records).map(({ name, values }) => ({
      name,
      message: `a failed write has deleted ${values.join(', ')}, which somebody else wrote; the cluster keeps trying to put that back`,
    }))
  }

  /**
   * Has the missing addresses put back, with growing pauses. Answers whether it tried.
   * @param restore answers whether the addresses stand again
   */
  async recover(
    records: readonly StandingRecord[],
    restore: (lost: AddressSet) => Promise<boolean>,
    call: GuardedCall,
  ): Promise<boolean> {
    const lost = this.#lost(records)
    if (lost.length === 0) this.#repeat.reset()
    if (lost.length === 0 || this.#repeat.waitMs(this.#now()) > 0) return false
    this.#repeat.failed(this.#now())
    for (const set of lost) {
      if (!(await restore(set))) continue
      await this.#store(
        this.#entries.map((entry) => (keyOf(entry) === keyOf(set) ? { ...entry, values: [] } : entry)),
        call,
      )
    }
    return true
  }

  /** Forgets what is out of danger, and the names that an operator gives to the cluster. */
  async prune(
    records: readonly StandingRecord[],
    steps: readonly Step[],
    adopted: ReadonlySet<string>,
    call: GuardedCall,
  ): Promise<void> {
    const [lost, pending] = [new Set(this.#lost(records).map(keyOf)), new Set(steps.map(keyOf))]
    const isWatched = (key: string) => lost.has(key) || this.#now() - (this.#since.get(key) ?? 0) < WATCH_MS
    const left = this.#entries
      .filter(({ name }) => !adopted.has(name))
      .map((entry) => (isWatched(keyOf(entry)) ? entry : { ...entry, values: [] }))
      .filter((entry) => entry.values.length > 0 || pending.has(keyOf(entry)))
    await this.#store(left, call)
  }

  #lost(records: readonly StandingRecord[]): readonly AddressSet[] {
    if (this.#entries.length === 0) return []
    const standing = indexSets(records)
    return this.#entries.flatMap((entry) => {
      const present = standing(entry.name, entry.type).map(({ value }) => value)
      const values = entry.values.filter((value) => !present.includes(value))
      // Whoever made the name an alias has given its addresses up.
      return values.length === 0 || standing(entry.name, 'CNAME').length > 0 ? [] : [{ ...entry, values }]
    })
  }

  async #store(entries: readonly AddressSet[], call: GuardedCall): Promise<void> {
    if (isDeepStrictEqual(entries, this.#entries)) return
    await setUnderLease(this.#client, this.#key, { cluster: this.#cluster, entries }, call)
    this.#entries = entries
  }
}
