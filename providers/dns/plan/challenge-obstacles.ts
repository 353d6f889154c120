import type { DnsWriter, StandingRecord } from '../writer.ts'
import { namesAbove } from './challenge-names.ts'
import type { ZonePolicy } from './desired.ts'
import { type Shadow, uncopiedTypes } from './stand-ins.ts'

/** Why a TXT value is not written. For `alias`, the detail is the target of the CNAME. */
export interface ChallengeObstacle {
  readonly result: 'alias' | 'delegated' | 'hides'
  readonly detail: string
}

interface Zone {
  readonly writer: Pick<DnsWriter, 'zone' | 'kind' | 'isAtomic'>
  readonly policy: Pick<ZonePolicy, 'wildcards'>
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
  const why = shadow && whyNoStandIns(shadow, zone)
  return why === null ? null : hiding(name, shadow, why)
}

/** The obstacle of a value whose shadow gets no stand-ins. */
export function hiding(name: string, shadow: Shadow | null, why: string): ChallengeObstacle {
  const hidden = shadow?.names.at(-1)
  return {
    result: 'hides',
    detail: `${hidden} exists only through ${shadow?.wildcard}, so a TXT record at ${name} would take it off the air; ${why}`,
  }
}

function whyNoStandIns(shadow: Shadow, { writer, policy }: Zone): string | null {
  const types = uncopiedTypes(shadow)
  if (types.length > 0) return `the cluster copies only addresses, and the wildcard has ${types.join(', ')}`
  if (writer.kind === 'webhook' && policy.wildcards !== undefined)
    return 'the cluster copies the wildcard only if providers.dns_webhook.wildcards is true'
  // Whichever record of the shorter name came first, it would hide that name or the longer one until the second came.
  if (!writer.isAtomic && shadow.names.length > 1)
    return `the DNS service cannot give addresses to ${shadow.names.join(' and ')} in one step`
  return null
}
