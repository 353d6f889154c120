import type {
  AddressSet,
  DnsChange,
  DnsRefusal,
  DnsWriter,
  FencingContext,
} from '../../../../providers/public-dns/writer.ts'
import { ZONE } from '../servers/test-zone.ts'

export const signal: AbortSignal = new AbortController().signal
export const [ONE, TWO, THREE, SIX] = ['203.0.113.1', '203.0.113.2', '203.0.113.3', '2001:db8::6'] as const

/** The name below the zone of the tests. */
export const at = (label: string): string => `${label}.${ZONE}`

export function set(name: string, ...values: string[]): AddressSet {
  return {
    name,
    type: values[0]?.includes(':') ? 'AAAA' : 'A',
    values: values.sort(),
    ttlSeconds: 60,
    proxied: false,
  }
}

export const create = (name: string, ...values: string[]): DnsChange => ({
  before: null,
  after: set(name, ...values),
})
export const drop = (name: string, ...values: string[]): DnsChange => ({
  before: set(name, ...values),
  after: null,
})
export const move = (name: string, from: string, to: string): DnsChange => ({
  before: set(name, from),
  after: set(name, to),
})

export function fencing(fencingToken = 10, cluster = 'home'): FencingContext {
  return { cluster, fencingToken, holds: () => true }
}

/** Reads the zone and applies the changes. */
export async function write(
  writer: DnsWriter,
  changes: readonly DnsChange[],
  right = fencing(),
): Promise<readonly DnsRefusal[]> {
  const names = changes.map(({ before, after }) => (after ?? before)?.name ?? '')
  return writer.apply(changes, await writer.read(names, signal), right, signal)
}

/** The owner of each address of a name, as the writer reads it. */
export async function owners(writer: DnsWriter, name: string): Promise<Record<string, string | null>> {
  const { records } = await writer.read([name], signal)
  const addresses = records.filter((record) => record.name === name && ['A', 'AAAA'].includes(record.type))
  return Object.fromEntries(addresses.map(({ value, owner }) => [value, owner]))
}

/** The failed steps of a check, each as a line `step: detail`. */
export async function failures(writer: DnsWriter, names?: readonly string[]): Promise<string> {
  const failed = (await writer.check(signal, names)).filter(({ result }) => result === 'failed')
  return failed.map(({ step, detail }) => `${step}: ${detail}`).join('\n')
}

export const kinds = (refusals: readonly DnsRefusal[]): readonly string[] => refusals.map(({ kind }) => kind)
