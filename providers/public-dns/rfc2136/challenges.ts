import type { HostPort } from '../../../discovery/host-port.ts'
import { namesAbove } from '../plan/challenge-names.ts'
import type { FencingContext, NameServer, TextEdit } from '../writer.ts'
import { Denial } from '../writing/check-steps.ts'
import { type DnsChangeObstacle, EDITED } from '../writing/obstacles.ts'
import { isAddressType, isWithin } from '../writing/records.ts'
import type { DnsConnection } from './connection.ts'
import { raiseFence } from './fence.ts'
import { isOutdated, standsAs } from './updates.ts'
import { encodeRecord, encodeText, type WireRecord } from './wire.ts'

/** The resolver of a CA should not remember the value of an earlier attempt. */
const TTL_SECONDS = 10
const NAME_SERVERS_MAX = 16

/** As `DnsWriter.editChallenge`. @param records those behind the reading */
export async function editTexts(
  connection: DnsConnection,
  { name, add, remove }: TextEdit,
  records: readonly WireRecord[],
  fencing: FencingContext,
): Promise<DnsChangeObstacle | null> {
  const fence = await raiseFence(connection, fencing)
  // An added value gives its TTL to the whole set, so the TTL of another client's value wins.
  const other = records.find((record) => record.name === name && record.type === 'TXT')
  const above = namesAbove(name, connection.zone)
  const addressed = new Set(
    records
      .filter((record) => isAddressType(record.type) && above.includes(record.name))
      .map((each) => each.name),
  )
  // However late the update comes, it cannot leave a name above it with nothing but this record.
  const forAdding = [
    ...standsAs(name, 'CNAME', []),
    ...[...addressed].map((at) => encodeRecord(at, 'ANY', 'ANY')),
  ]
  const edits = [
    ...remove.map((value) => encodeRecord(name, 'TXT', 'NONE', encodeText(value))),
    ...add.map((value) =>
      encodeRecord(name, 'TXT', 'IN', encodeText(value), other?.ttlSeconds ?? TTL_SECONDS),
    ),
  ]
  const rcode = await connection.update(
    { prerequisites: [fence, ...(add.length > 0 ? forAdding : [])], edits },
    fencing,
  )
  if (rcode === 'NOERROR') return null
  if (!isOutdated(rcode) && rcode !== 'NXDOMAIN')
    return { kind: 'denied', why: denial(connection, rcode, name) }
  // The answer does not say which prerequisite failed. This throws if a later holder has raised the fence.
  await raiseFence(connection, fencing)
  return EDITED
}

/** Deletes a value that no zone has. The server checks the right, and changes nothing. @throws DnsWriterError */
export async function tryTexts(connection: DnsConnection, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const edits = [encodeRecord(name, 'TXT', 'NONE', encodeText('constellation dns check'))]
    const rcode = await connection.update({ prerequisites: [], edits }, null)
    if (rcode !== 'NOERROR') throw new Denial('challenge', denial(connection, rcode, name))
  }
}

/** The NS records of the zone. The one at the address of `primary` gets its port. @throws DnsWriterError */
export async function listNameServers(
  connection: DnsConnection,
  primary: HostPort,
): Promise<readonly NameServer[]> {
  const servers: NameServer[] = []
  const { apex } = connection
  for (const { value: name } of (await connection.lookUp(apex, 'NS')).slice(0, NAME_SERVERS_MAX)) {
    const found = isWithin(name, apex)
      ? [...(await connection.lookUp(name, 'A')), ...(await connection.lookUp(name, 'AAAA'))]
      : []
    const addresses = found.map(({ value: host }) => (host === primary.host ? primary : { host, port: 53 }))
    servers.push({ name, addresses })
  }
  return servers
}

function denial({ keyName }: DnsConnection, rcode: string, name: string): string {
  return (
    `the server answers ${rcode} to an update of the TXT record ${name}: in BIND, add \`grant ${keyName} zonesub TXT;\` ` +
    `to the update-policy of the zone, or for this name alone \`grant ${keyName} name ${name}. TXT;\``
  )
}
