import { isChallengeName, namesAbove } from '../plan/challenge-names.ts'
import { ancestry } from '../plan/names.ts'
import { Denial } from '../writing/check-steps.ts'
import { bookkeepingName, externalDnsNames, markersIn } from '../writing/markers.ts'
import { isWritableName } from '../writing/obstacles.ts'
import type { DnsConnection } from './connection.ts'
import { encodeRecord, type WireRecord } from './wire.ts'

/** The zone of the server that holds the domain. @throws DnsWriterError unless the server is an authority for the domain */
export async function findApex(connection: DnsConnection): Promise<string> {
  const { zone } = connection
  // The SOA record in a negative answer may belong to the target of an alias, so each name is asked for its own.
  for (const name of ancestry(zone)) {
    const { isAuthoritative, records } = await connection.query(name, 'SOA')
    if (!isAuthoritative) break
    if (records.some((record) => record.type === 'SOA' && record.name === name)) return name
  }
  throw new Denial('zone', `the server is no authority for ${zone}: name the primary server of the zone`)
}

/** Reads the addresses, aliases, delegations, markers and challenges of some names, for a key that may not transfer the zone. @throws DnsWriterError */
export async function readByQueries(
  connection: DnsConnection,
  names: readonly string[],
): Promise<readonly WireRecord[]> {
  const found = new Map<string, WireRecord>()
  // A challenge can hide a wildcard, so every record above it counts.
  const inFull = new Set(
    names
      .filter(isChallengeName)
      .flatMap((name) => namesAbove(name, connection.zone).flatMap((each) => [each, `*.${each}`])),
  )
  for (const name of new Set(names)) {
    if (!isWritableName(name, connection.zone)) continue
    for (const record of await recordsAbout(connection, name, inFull.has(name)))
      found.set(`${record.name} ${record.type} ${record.value}`, record)
  }
  return [...found.values()]
}

async function recordsAbout(
  connection: DnsConnection,
  name: string,
  isInFull: boolean,
): Promise<readonly WireRecord[]> {
  const { zone } = connection
  const alias = await connection.query(name, 'CNAME')
  if (!alias.isAuthoritative) return alias.authority.filter(({ type }) => type === 'NS')
  const exists = alias.rcode === 'NOERROR' && (await isInUse(connection, name))
  const aliases = exists ? alias.records.filter((record) => record.name === name) : []
  const found = [...aliases]
  if (isChallengeName(name)) return exists && aliases.length === 0 ? connection.lookUp(name, 'TXT') : aliases
  if (isInFull && exists && aliases.length === 0) {
    // A server may answer ANY with one type alone (RFC 8482).
    for (const type of ['ANY', 'TXT', 'MX'] as const)
      found.push(...(await connection.query(name, type)).records.filter((record) => record.name === name))
  }
  for (const type of ['A', 'AAAA'] as const) {
    const addresses = exists && aliases.length === 0 ? await connection.lookUp(name, type) : []
    const markers = await textsAt(connection, bookkeepingName(zone, type, name))
    found.push(...addresses, ...markers)
    if (addresses.length <= markers.length) continue
    for (const other of externalDnsNames(name, type)) {
      if (isWritableName(other, zone)) found.push(...(await textsAt(connection, other)))
    }
  }
  return found
}

async function textsAt(connection: DnsConnection, name: string): Promise<readonly WireRecord[]> {
  const texts = await connection.lookUp(name, 'TXT')
  if (texts.length === 0 || markersIn(texts, connection.zone).length > 0) return texts
  return (await isInUse(connection, name)) ? texts : []
}

/** An answer does not show whether a wildcard made it. A prerequisite sees only real records, and writes nothing by itself. */
async function isInUse(connection: DnsConnection, name: string): Promise<boolean> {
  const rcode = await connection.update(
    { prerequisites: [encodeRecord(name, 'ANY', 'ANY')], edits: [] },
    null,
  )
  if (rcode !== 'NOERROR' && rcode !== 'NXDOMAIN') {
    throw new Denial(
      'read',
      `the server allows the key neither transfers nor updates (${rcode}): grant it both`,
    )
  }
  return rcode === 'NOERROR'
}
