import { isIP } from 'node:net'
import type { AddressSet, DnsChange, DnsRefusal, StandingRecord } from '../writer.ts'
import { isBookkeeping } from './markers.ts'
import { isWithin, type ListedRecord, type SetLookup } from './records.ts'

/** Why a change cannot be made. */
export type DnsChangeObstacle = Omit<DnsRefusal, 'change'>

/** The obstacle of a change whose plan is out of date. */
export const EDITED: DnsChangeObstacle = {
  kind: 'conflict',
  why: 'the records of this name changed after the zone was read',
}

const NAME = /^(\*\.)?([a-z0-9_-]{1,63}\.)*[a-z0-9_-]{1,63}$/

/** The set that tells the name and type of a change. */
export function subjectOf(change: DnsChange): AddressSet {
  return change.after === null ? change.before : change.after
}

/** Whether the zone can hold addresses at this name. */
export function isWritableName(name: string, zone: string): boolean {
  return name.length <= 253 && NAME.test(name) && isWithin(name, zone) && !isBookkeeping(name, zone)
}

/** The records of the change's name and type that it must leave alone. */
export function bystanders<T extends ListedRecord>(change: DnsChange, standing: SetLookup<T>): readonly T[] {
  const { name, type } = subjectOf(change)
  const replaced = new Set(change.before?.values)
  return standing(name, type).filter(({ value }) => !replaced.has(value))
}

/** What in the zone stands against a change; null if nothing does. */
export function obstacleTo(
  change: DnsChange,
  standing: SetLookup<ListedRecord>,
  zone: string,
): DnsChangeObstacle | null {
  const { name, type, values } = subjectOf(change)
  if (!isWritableName(name, zone))
    return { kind: 'denied', why: `${name} is no host name in the zone ${zone}` }
  if (values.length === 0 || values.some((value) => isIP(value) !== (type === 'A' ? 4 : 6))) {
    return { kind: 'denied', why: `[${values.join(', ')}] is no list of addresses of type ${type}` }
  }
  const present = new Set(standing(name, type).map(({ value }) => value))
  if (change.before?.values.some((value) => !present.has(value))) return EDITED
  if (change.after === null) return null
  const taken = bystanders(change, standing).find(({ value }) => values.includes(value))
  if (taken !== undefined) return { kind: 'conflict', why: `${name} has the address ${taken.value} already` }
  if (standing(name, 'CNAME').length > 0) return { kind: 'conflict', why: `${name} is an alias (CNAME)` }
  for (let above = name; above !== zone; above = above.slice(above.indexOf('.') + 1)) {
    if (standing(above, 'NS').length > 0)
      return { kind: 'conflict', why: `${above} is delegated to other name servers` }
  }
  return null
}

/** For services with one TTL for each name and type: refuses a change of the TTL alone, if it would also change a foreign record. */
export function sharedTtlObstacle(
  change: DnsChange,
  standing: SetLookup<StandingRecord>,
  cluster: string,
): DnsChangeObstacle | null {
  const { before, after } = change
  if (before === null || after === null || before.values.join() !== after.values.join()) return null
  const [other] = bystanders(change, standing)
  const adopts = standing(after.name, after.type).some(
    ({ value, owner }) => owner !== cluster && after.values.includes(value),
  )
  if (other === undefined || adopts || other.ttlSeconds === after.ttlSeconds) return null
  return { kind: 'conflict', why: `${after.name} shares its TTL with the foreign address ${other.value}` }
}

/** Whether a change's name and type have other values or owners now than when it was planned. */
export function wasEdited(
  change: DnsChange,
  planned: SetLookup<StandingRecord>,
  now: SetLookup<StandingRecord>,
): boolean {
  const { name, type } = subjectOf(change)
  const [before, after] = [planned, now].map((standing) =>
    standing(name, type)
      .map(({ value, owner }) => `${value} ${owner}`)
      .sort()
      .join(),
  )
  return before !== after
}
