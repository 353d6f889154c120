import { domainToASCII } from 'node:url'
import { addressToHex, hexToAddress } from '../../../discovery/dns/address.ts'
import type { StandingRecord } from '../writer.ts'

/** A record as a service lists it, before its owner is known. */
export type ListedRecord = Omit<StandingRecord, 'owner'>

/** Whether `name` is `domain` or stands below it. */
export function isWithin(name: string, domain: string): boolean {
  return name === domain || name.endsWith(`.${domain}`)
}

/** Whether records of this type hold addresses. */
export function isAddressType(type: string): type is 'A' | 'AAAA' {
  return type === 'A' || type === 'AAAA'
}

/** Lower case ASCII without a final dot. Some services answer in Unicode, or write the star of a wildcard as an octal escape. */
export function canonicalName(name: string): string {
  return name
    .toLowerCase()
    .replace(/\.$/, '')
    .replace(/^\\052\./, '*.')
    .replace(/[^.]+/g, (label) => (/\P{ASCII}/u.test(label) && domainToASCII(label)) || label)
}

/** One spelling for each value: addresses as in RFC 5952, texts without their quotes. */
export function canonicalValue(type: string, value: string): string {
  if (isAddressType(type)) return hexToAddress(addressToHex(value) ?? '') ?? value
  if (type === 'CNAME' || type === 'NS') return canonicalName(value)
  const isQuoted = type === 'TXT' && value.startsWith('"') && value.endsWith('"')
  return isQuoted ? value.slice(1, -1).replaceAll('" "', '') : value
}

/** Finds the records of one name and type. */
export type SetLookup<T> = (name: string, type: string) => readonly T[]

/** Indexes records by name and type. */
export function indexSets<T extends { readonly name: string; readonly type: string }>(
  records: readonly T[],
): SetLookup<T> {
  const sets = Map.groupBy(records, ({ name, type }) => `${type} ${name}`)
  return (name, type) => sets.get(`${type} ${name}`) ?? []
}
