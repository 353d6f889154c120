import type { DnsWriter, StandingRecord } from '../writer.ts'
import { namesAbove } from './challenge-names.ts'
import { type Shadow, uncopiedTypes } from './stand-ins.ts'

/** Why a TXT value is not written. For `alias`, the detail is the target of the CNAME. */
export interface ChallengeObstacle {
  readonly result: 'alias' | 'delegated' | 'hides'
  readonly detail: string
  /** As in `Verdict`. */
  readonly hidden?: readonly string[]
}

interface Zone {
  readonly writer: Pick<DnsWriter, 'zone' | 'isAtomic'>
  readonly records: readonly StandingRecord[]
}

/** What in the zone stands against a TXT value at `name`; null if nothing does. */
export function obstacleToChallenge(
  name: string,
  shadow: Shadow | null,
  zone: Zone,
): ChallengeObstacle | null {
  const { writer, records } = zone
  const above = namesAbove(name, writer.zone)
  const cut = records.find(
    (record) =>
      (record.type === 'NS' && record.name !== writer.zone && [name, ...above].includes(record.name)) ||
      (record.type === 'DNAME' && above.includes(record.name)),
  )
  if (cut !== undefined)
    return { result: 'delegated', detail: `the zone hands ${cut.name} on to another zone` }
  const alias = records.find((record) => record.name === name && record.type === 'CNAME')
  if (alias !== undefined) return { result: 'alias', detail: alias.value }
  if (shadow === null) return null
  // Whichever of a name and its wildcard came first, it would hide the other one until that came too.
  if (!writer.isAtomic)
    return {
      ...hiding(name, shadow, 'the DNS service cannot copy the wildcard in one step'),
      hidden: shadow.names,
    }
  const types = uncopiedTypes(shadow)
  if (types.length === 0) return null
  return hiding(name, shadow, `the cluster copies only addresses, and the wildcard has ${types.join(', ')}`)
}

/** The obstacle of a value whose shadow gets no stand-ins. */
export function hiding(name: string, { names, wildcard }: Shadow, why: string): ChallengeObstacle {
  return {
    result: 'hides',
    detail: `${names.at(-1)} exists only through ${wildcard}, so a TXT record at ${name} could take it off the air; ${why}`,
  }
}
