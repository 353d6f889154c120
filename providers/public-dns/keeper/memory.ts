import { isDeepStrictEqual } from 'node:util'
import {
  type ConsensusClient,
  type Consistency,
  DNS_PREFIX,
  type HeldLease,
  isOwnOrOrigin,
  supersedes,
  textToKey,
} from '../../../consensus/client.ts'
import { byName } from '../../../runtime/text.ts'
import { DnsWriterError } from '../errors.ts'
import type { Wish } from '../plan/desired.ts'
import { isAddress, type RecordOwnership, type Step } from '../plan/planner.ts'
import type { RaisedTtls } from '../plan/raised-ttls.ts'
import type { WildcardUse } from '../plan/wildcards.ts'
import type { DnsWriter, StandingRecord } from '../writer.ts'
import { WRITER_LEASE } from './lease.ts'

/** What the cluster has seen in a zone behind a plugin. Older agents drop it, and it is seen again. */
export interface Observed {
  readonly wildcards?: WildcardUse
  readonly raisedTtls?: RaisedTtls
}

/** What the cluster knows about its own doings in a zone. */
export interface ZoneState extends Observed {
  readonly cluster: string
  /** An operator has confirmed the first plan, or a setting has skipped that. */
  readonly isConfirmed: boolean
  /** The names that have, or are about to get, records of the cluster. Sorted. */
  readonly names: readonly {
    readonly name: string
    readonly isOfNode: boolean
    /** Only for a zone without markers: the addresses that are ours. */
    readonly values: readonly string[]
  }[]
}

/** What a write to the store needs. */
export interface GuardedCall extends Pick<HeldLease, 'guard'> {
  readonly signal: AbortSignal
}

/** The memory of one zone. It is one key of the store, so each later holder of the lease has it. */
export class ZoneMemory {
  readonly #key: string
  readonly #marks: boolean
  readonly #client: ConsensusClient

  constructor({ kind, zone, marks }: DnsWriter, { client }: { readonly client: ConsensusClient }) {
    this.#key = textToKey(`${DNS_PREFIX}${kind}/${zone}`)
    this.#marks = marks
    this.#client = client
  }

  /** @throws ConsensusError as `ConsensusClient.read` */
  async load(consistency: Consistency, signal: AbortSignal): Promise<ZoneState> {
    const { view } = await this.#client.read(consistency, { signal })
    const cluster = this.#client.status().clusterId ?? ''
    const found = parse(view.kvGet(this.#key)?.value)
    // A backup that is restored into another cluster must not make that one write the zone too.
    const isOurs = found !== null && isOwnOrOrigin(cluster, found.cluster)
    return isOurs ? { ...found, cluster } : { cluster, isConfirmed: false, names: [] }
  }

  /** Tells whose a record is: by its marker, or in a zone without markers by the values that the cluster wrote. */
  ownership({ cluster, names }: ZoneState): (record: StandingRecord) => RecordOwnership {
    const written = new Set(names.flatMap(({ name, values }) => values.map((value) => `${name} ${value}`)))
    return ({ name, value, owner }) => {
      if (owner === null) return written.has(`${name} ${value}`) ? 'ours' : 'foreign'
      if (owner === cluster) return 'ours'
      return supersedes(cluster, owner) ? 'inherited' : 'foreign'
    }
  }

  /**
   * Remembers our records, and those that `steps` will make. It comes before the steps are applied, so that a crash between
   * the two leaves no record that nobody knows.
   * @throws ConsensusError as `ConsensusClient.propose`, DnsWriterError `DNS_FENCED`
   */
  async save(
    before: ZoneState,
    zone: {
      readonly wishes: readonly Wish[]
      readonly records: readonly StandingRecord[]
      readonly steps: readonly Step[]
      readonly observed: Observed
    },
    call: GuardedCall,
  ): Promise<void> {
    const ownership = this.ownership(before)
    const own = zone.records.filter((record) => isAddress(record) && ownership(record) !== 'foreign')
    const coming = zone.steps.flatMap(({ name, before, after }) =>
      [...(before?.values ?? []), ...(after?.values ?? [])].map((value) => ({ name, value })),
    )
    const ofNodes = new Set([
      ...nodeNames(before),
      ...zone.wishes.filter(({ source }) => source.startsWith('node')).map(({ name }) => name),
    ])
    const names = [...Map.groupBy([...own, ...coming], ({ name }) => name)].map(([name, records]) => ({
      name,
      isOfNode: ofNodes.has(name),
      values: this.#marks ? [] : [...new Set(records.map(({ value }) => value))].sort(),
    }))
    const next: ZoneState = {
      cluster: before.cluster,
      isConfirmed: true,
      names: names.sort(byName),
      ...zone.observed,
    }
    if (!isDeepStrictEqual(next, before)) await setUnderLease(this.#client, this.#key, next, call)
  }
}

/**
 * Sets a key to a value in JSON, if this node still holds the lease.
 * @throws ConsensusError as `ConsensusClient.propose`, DnsWriterError `DNS_FENCED`
 */
export async function setUnderLease(
  client: ConsensusClient,
  key: string,
  value: object,
  { guard, signal }: GuardedCall,
): Promise<void> {
  const operations = [
    guard,
    { verb: 'set', key, value: Buffer.from(JSON.stringify(value)), flags: 0n },
  ] as const
  const { ok } = await client.propose({ type: 'kv.txn', operations }, { signal })
  if (!ok) throw new DnsWriterError('DNS_FENCED', `this node has lost the lease ${WRITER_LEASE}`)
}

/** The names that were written for nodes. */
export function nodeNames({ names }: ZoneState): readonly string[] {
  return names.filter(({ isOfNode }) => isOfNode).map(({ name }) => name)
}

/** Null for a value of another form: older agents let users write this key. */
function parse(bytes: Uint8Array | undefined): ZoneState | null {
  if (bytes === undefined) return null
  try {
    const found = JSON.parse(Buffer.from(bytes).toString()) as ZoneState
    const hasNames = found.names.every(
      ({ name, values }) => typeof name === 'string' && Array.isArray(values),
    )
    return hasNames && typeof found.cluster === 'string' ? found : null
  } catch {
    return null
  }
}
