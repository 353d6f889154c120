/*
 * A marker is a TXT record that says which cluster wrote one address of one name. All markers stand below `_constellation.ZONE`.
 * A marker below the marked name would make that name exist, so that a left-over one would hide a wildcard (RFC 4592 §2.2.2).
 */
import { createHash } from 'node:crypto'
import { isOwnOrOrigin } from '../../../consensus/client.ts'
import type { StandingRecord } from '../writer.ts'
import { indexSets, isAddressType, isWithin, type ListedRecord } from './records.ts'

/** What a marker says. */
interface Marker {
  readonly cluster: string
  readonly name: string
  readonly type: 'A' | 'AAAA'
  readonly address: string
}

/** A marker with the record that holds it. */
export interface StandingMarker<T> extends Marker {
  readonly record: T
}

/** The name of a record that the writers keep about `subject`. The hash fits every name, also a wildcard, into one label. */
export function bookkeepingName(zone: string, kind: string, subject: string): string {
  const hash = createHash('sha256').update(subject).digest('hex').slice(0, 20)
  return `${kind.toLowerCase()}-${hash}._constellation.${zone}`
}

/** Whether the name is reserved for markers and fences. */
export function isBookkeeping(name: string, zone: string): boolean {
  return isWithin(name, `_constellation.${zone}`)
}

/** The text of a marker's record. Older agents read only the form with commas. */
export function markerText({ cluster, name, address }: Marker, separator: ',' | '/' = ','): string {
  return [`cluster=${cluster}`, `name=${name}`, `address=${address}`].join(separator)
}

/** The cluster's markers that a plugin lists without the part after a comma. They claim nothing. */
export function cutMarkers<T extends ListedRecord>(
  records: readonly T[],
  zone: string,
  cluster: string,
): T[] {
  return records.filter(
    ({ name, value }) =>
      isBookkeeping(name, zone) && /^"cluster=([^,]+)(,name=[^,]+)?$/.exec(value)?.[1] === cluster,
  )
}

/** The markers among the records of a zone. */
export function markersIn<T extends ListedRecord>(records: readonly T[], zone: string): StandingMarker<T>[] {
  return records.flatMap((record): StandingMarker<T>[] => {
    if (record.type !== 'TXT' || !isBookkeeping(record.name, zone)) return []
    const [, cluster, name, address] =
      /^cluster=([^,/]+)[,/]name=([^,/]+)[,/]address=([0-9a-f.:]+)$/.exec(record.value) ?? []
    if (cluster === undefined || name === undefined || address === undefined) return []
    return [{ cluster, name, type: address.includes(':') ? 'AAAA' : 'A', address, record }]
  })
}

/** The markers of a cluster whose addresses are gone. They would claim a record that a person makes later. */
export function leftOverMarkers<T extends ListedRecord>(
  records: readonly T[],
  zone: string,
  cluster: string,
): StandingMarker<T>[] {
  const standing = new Set(records.map(({ name, type, value }) => `${name} ${type} ${value}`))
  return markersIn(records, zone).filter(
    (marker) =>
      isOwnOrOrigin(cluster, marker.cluster) &&
      !standing.has(`${marker.name} ${marker.type} ${marker.address}`),
  )
}

/** Where external-dns keeps its marker for a record, unless it was given a prefix. */
export function externalDnsNames(name: string, type: string): readonly string[] {
  return [name, `${type.toLowerCase()}-${name}`]
}

/** Tells for each record which cluster the TXT markers of the zone name. */
export function markedBy(
  records: readonly ListedRecord[],
  zone: string,
): (record: ListedRecord) => string | null {
  const clusters = new Map(
    markersIn(records, zone).map((marker) => [`${marker.name} ${marker.address}`, marker.cluster]),
  )
  return ({ name, value }) => clusters.get(`${name} ${value}`) ?? null
}

/** The records as the planner sees them: with their owners, and without markers and fences. */
export function withOwners<T extends ListedRecord>(
  records: readonly T[],
  zone: string,
  clusterOf: (record: T) => string | null,
): StandingRecord[] {
  const heritage = indexSets(records.filter(({ value }) => value.startsWith('heritage=external-dns')))
  return records
    .filter(({ name }) => !isBookkeeping(name, zone))
    .map((record) => {
      const { name, type, value, ttlSeconds, proxied } = record
      const isExternal = externalDnsNames(name, type).some((each) => heritage(each, 'TXT').length > 0)
      const cluster = isAddressType(type) ? clusterOf(record) : null
      return {
        name,
        type,
        value,
        ttlSeconds,
        proxied,
        owner: cluster ?? (isExternal ? 'external-dns' : null),
      }
    })
}
