import type { DnsWriter } from '../../../../providers/public-dns/writer.ts'
import type { Faults } from './faults.ts'

export const ZONE = 'lab.example'

/** A record as the server has it. The name is in lower case without a final dot. */
export interface ZoneRecord {
  readonly name: string
  readonly type: string
  readonly value: string
  readonly ttlSeconds: number
}

/** A DNS service on loopback with one zone. Faults hit only the writers, never the methods here. */
export interface TestZone<Options = { readonly timeoutMs?: number }> {
  readonly zone: string
  /** What a writer needs to reach it. */
  readonly options: Options
  readonly faults: Faults
  writer(options?: Partial<Options>): DnsWriter
  /** A person adds a record. Names are whole, texts have no quotes, and the TTL is 300 s by default. */
  add(name: string, type: string, value: string, ttlSeconds?: number): Promise<void>
  /** A person removes a record. */
  remove(name: string, type: string, value: string): Promise<void>
  /** Everything but the SOA record, also markers and fences. */
  records(): Promise<readonly ZoneRecord[]>
  /** The addresses that stand at exactly this name, sorted. */
  addresses(name: string): Promise<readonly string[]>
  stop(): Promise<void>
}

/** The addresses among the records of a name, sorted. */
export function addressesAt(records: readonly ZoneRecord[], name: string): readonly string[] {
  return records
    .filter((record) => record.name === name && ['A', 'AAAA'].includes(record.type))
    .map(({ value }) => value)
    .sort()
}
