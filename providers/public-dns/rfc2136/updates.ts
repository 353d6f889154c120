import type { DnsChange } from '../writer.ts'
import { Denial } from '../writing/check-steps.ts'
import { bookkeepingName, markersIn, markerText, type StandingMarker } from '../writing/markers.ts'
import { bystanders, subjectOf } from '../writing/obstacles.ts'
import type { SetLookup } from '../writing/records.ts'
import {
  encodeAddress,
  encodeRecord,
  encodeText,
  type RecordType,
  type UpdateSections,
  type WireRecord,
} from './wire.ts'

/** The TTL of markers and fences. The writers never read them through a cache. */
export const BOOKKEEPING_TTL_SECONDS = 60

/** Prerequisites that hold while a name has exactly these records of a type, or none. */
export function standsAs(
  name: string,
  type: RecordType,
  records: readonly { readonly data: Buffer }[],
): Buffer[] {
  if (records.length === 0) return [encodeRecord(name, type, 'NONE')]
  return records.map(({ data }) => encodeRecord(name, type, 'IN', data))
}

/** Whether an RCODE says that a prerequisite of `standsAs` failed. */
export function isOutdated(rcode: string): boolean {
  return rcode === 'NXRRSET' || rcode === 'YXRRSET'
}

/** The error for an update of `what` that the server refused. */
export function updateDenial(rcode: string, what: string): Denial {
  return new Denial(
    'write',
    `the server answers ${rcode} to an update of ${what}: grant that to the key, on the primary server of the zone`,
  )
}

/** Makes a change and its markers, if the addresses and markers still stand as they were read. */
export function updateFor(
  change: DnsChange,
  standing: SetLookup<WireRecord>,
  zone: string,
  cluster: string,
): UpdateSections {
  const { name, type, ttlSeconds } = subjectOf(change)
  const [before, after] = [change.before?.values ?? [], change.after?.values ?? []]
  const markerName = bookkeepingName(zone, type, name)
  const texts = standing(markerName, 'TXT')
  const touched = new Set([...before, ...after])
  // An added address gives its TTL to the whole set, so the TTL of a foreign address wins.
  const ttl = bystanders(change, standing)[0]?.ttlSeconds ?? ttlSeconds
  return {
    prerequisites: [
      ...standsAs(name, type, standing(name, type)),
      ...standsAs(markerName, 'TXT', texts),
      // A server ignores an address beside an alias and still answers NOERROR.
      ...standsAs(name, 'CNAME', []),
    ],
    edits: [
      ...before.map((address) => encodeRecord(name, type, 'NONE', encodeAddress(address))),
      ...markersIn(texts, zone)
        .filter(({ address }) => touched.has(address))
        .map(({ record }) => encodeRecord(markerName, 'TXT', 'NONE', record.data)),
      ...after.flatMap((address) => [
        encodeRecord(name, type, 'IN', encodeAddress(address), ttl),
        encodeRecord(
          markerName,
          'TXT',
          'IN',
          encodeText(markerText({ cluster, name, type, address })),
          BOOKKEEPING_TTL_SECONDS,
        ),
      ]),
    ],
  }
}

/** Removes a left-over marker, if its name still has exactly these addresses. */
export function sweepOf(
  { name, type, record }: StandingMarker<WireRecord>,
  addresses: readonly string[],
): UpdateSections {
  return {
    prerequisites: standsAs(
      name,
      type,
      addresses.map((address) => ({ data: encodeAddress(address) })),
    ),
    edits: [encodeRecord(record.name, 'TXT', 'NONE', record.data)],
  }
}
