/* Some plugins raise a TTL when they write, although they said that they would store it as it is. */
import type { AddressSet, StandingRecord } from '../writer.ts'
import { indexSets, type SetLookup } from '../writing/records.ts'
import { isAddress } from './planner.ts'

/** The TTL that the service stores for one that it is sent, both in seconds. */
export type RaisedTtls = Readonly<Record<number, number>>

/** Adds to `known` what the zone made of the sets that were just `written`. */
export function raisedTtls(
  known: RaisedTtls,
  written: readonly AddressSet[],
  records: readonly StandingRecord[],
): RaisedTtls {
  const standing = indexSets(records)
  const raised = { ...known }
  for (const set of written) {
    const stored = storedTtl(set, standing) ?? 0
    if (stored > set.ttlSeconds) raised[set.ttlSeconds] = stored
  }
  // An address with such a TTL shows that the service can store it, and that its listing only lagged.
  for (const { ttlSeconds } of records.filter(isAddress)) delete raised[ttlSeconds]
  return raised
}

/** Gives the raised TTL to the sets that differ from the zone in nothing else. Any real change asks for the wanted one again. */
export function withRaisedTtls(
  sets: readonly AddressSet[],
  raised: RaisedTtls,
  records: readonly StandingRecord[],
): readonly AddressSet[] {
  const standing = indexSets(records)
  return sets.map((set) => {
    const ttlSeconds = raised[set.ttlSeconds]
    return ttlSeconds !== undefined && storedTtl(set, standing) === ttlSeconds ? { ...set, ttlSeconds } : set
  })
}

/** A sentence for the operator about the raised TTLs of these sets; null if there is none. */
export function raisedTtlNote(sets: readonly AddressSet[], raised: RaisedTtls): string | null {
  const pairs = [...new Set(sets.map(({ ttlSeconds }) => ttlSeconds))]
    .filter((asked) => asked in raised)
    .map((asked) => `${asked} s to ${raised[asked]} s`)
  return pairs.length === 0 ? null : `the service raises a TTL of ${pairs.join(', ')}`
}

function storedTtl(
  { name, type, values }: AddressSet,
  standing: SetLookup<StandingRecord>,
): number | undefined {
  const records = standing(name, type)
  const stands = records.length === values.length && records.every(({ value }) => values.includes(value))
  return stands ? records[0]?.ttlSeconds : undefined
}
