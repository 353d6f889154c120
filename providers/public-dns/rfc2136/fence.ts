/*
 * The fence is a TXT record with the highest fencing token that has written. Every update requires it to hold the sender's token, so
 * the server refuses an earlier holder of the lease, however late its message comes. Each cluster has its own fence, because the
 * tokens of two clusters cannot be compared.
 */
import { DnsWriterError } from '../errors.ts'
import type { FencingContext } from '../writer.ts'
import { assertNotOvertaken, type FencingStamp } from '../writing/fencing.ts'
import { bookkeepingName } from '../writing/markers.ts'
import type { DnsConnection } from './connection.ts'
import { BOOKKEEPING_TTL_SECONDS, isOutdated, standsAs, updateDenial } from './updates.ts'
import { encodeRecord, encodeText } from './wire.ts'

const ATTEMPTS_MAX = 3

/**
 * Makes the fence hold the token of the fencing context, and answers the prerequisite that it still does.
 * @throws DnsWriterError, `DNS_FENCED` if the fence is higher
 */
export async function raiseFence(connection: DnsConnection, fencing: FencingContext): Promise<Buffer> {
  // A recovered cluster keeps the fence of its origin, whose id stands before the plus sign.
  const name = bookkeepingName(connection.zone, 'fence', fencing.cluster.replace(/\+.*/, ''))
  const data = encodeText(`cluster=${fencing.cluster},token=${fencing.fencingToken}`)
  const prerequisite = encodeRecord(name, 'TXT', 'IN', data)
  const edits = [
    encodeRecord(name, 'TXT', 'ANY'),
    encodeRecord(name, 'TXT', 'IN', data, BOOKKEEPING_TTL_SECONDS),
  ]
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const texts = await connection.lookUp(name, 'TXT')
    if (texts.length === 1 && texts[0]?.data.equals(data)) return prerequisite
    const stamps = texts.flatMap(({ value }) => stampOf(value) ?? [])
    for (const stamp of stamps) assertNotOvertaken(fencing, stamp, name)
    // A text without a token most likely comes from a wildcard, which prerequisites do not see.
    const expected = stamps.length === 0 && attempt === 0 ? [] : texts
    const rcode = await connection.update({ prerequisites: standsAs(name, 'TXT', expected), edits }, fencing)
    if (rcode === 'NOERROR') return prerequisite
    if (!isOutdated(rcode)) throw updateDenial(rcode, `TXT records below _constellation.${connection.zone}`)
  }
  throw new DnsWriterError(
    'DNS_UNAVAILABLE',
    `the TXT record ${name} keeps changing: check that the server is the primary of the zone`,
  )
}

function stampOf(text: string): FencingStamp | null {
  const [, cluster, token] = /^cluster=([^,]+),token=(\d+)$/.exec(text) ?? []
  return cluster === undefined ? null : { cluster, fencingToken: Number(token) }
}
