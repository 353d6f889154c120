import { join } from 'node:path'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { canonical } from '../../../providers/node-facts/addresses.ts'
import { fieldsOf, isObject, parseJson } from '../../../runtime/json.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import { isLoopback, isWildcard } from '../../config/host-port.ts'
import type { Config } from '../../config/types.ts'
import { readPeerNames } from '../peer-names/peer-names.ts'
import type { HostAddress } from './interfaces.ts'

const FORMAT = 1
/** The settings that can name an address of this very host. */
const OWN_ADDRESS = /\.(listen|advertise|address)$/

/** Where an address was when the agent last had it. */
export interface RecordedAddress extends Omit<HostAddress, 'ip'> {
  /** The other addresses that the host has had with it. They have a purpose of their own, so none takes its place. */
  readonly beside: readonly string[]
  /** The MAC addresses of the host. They tell a clone from its original if the interface has none. */
  readonly macs: readonly string[]
}

/** What an agent remembers of its address, in `<dataDir>/address.json`. */
export interface AddressRecord {
  /** The address in the configuration. The record does not apply once the operator writes another. */
  readonly configured: string
  /** The address in use. */
  readonly ip: string
  /** Null if only an earlier release had the address. */
  readonly place: RecordedAddress | null
  /** The address before the last move, until the node has met another member. */
  readonly former: string | null
  /** Set once the node with this identity has answered from another host. */
  readonly isCopy: boolean
}

/** The IP address that the configuration gives the mesh; null if there is nothing to follow, as for loopback or a name. */
export function configuredIp({ mesh: { listen, advertise }, cluster }: Config): string | null {
  const host = isWildcard(listen.host) ? advertise?.host : listen.host
  return host === undefined || isLoopback(host) || cluster.keyFile === null ? null : canonical(host)
}

/** Where the record is kept. */
export function recordFile(dataDir: string): string {
  return join(dataDir, 'address.json')
}

/** The text of that file. */
export function formatRecord(record: AddressRecord): string {
  return `${JSON.stringify({ format: FORMAT, ...record })}\n`
}

/** The record in a data directory; null if there is none, or it cannot be read. */
export function lastRecord(dataDir: string): AddressRecord | null {
  const { format, configured, ip, place, former, isCopy } = fieldsOf(
    parseJson(readOrEmpty(recordFile(dataDir))),
  )
  if (format !== FORMAT || !isIp(configured) || !isIp(ip)) return null
  if (!(place === null || isPlace(place)) || !(former === null || isIp(former))) return null
  return { configured, ip, place, former, isCopy: isCopy === true }
}

function readRecord(own: Config): AddressRecord | null {
  const configured = configuredIp(own)
  const record = configured === null ? null : lastRecord(own.dataDir)
  return record?.configured === configured ? record : null
}

/** The id that the node had under an earlier release, if the cluster knew it by this name at the configured address. */
export async function earlierId({ dataDir, node, mesh }: Config): Promise<string | null> {
  // An advertised address may have been that of a NAT router.
  if (isWildcard(mesh.listen.host)) return null
  const address = formatHostPort(mesh.advertise ?? mesh.listen)
  const peers = await readPeerNames(dataDir).catch(() => null)
  return peers?.values().find((peer) => peer.name === node.name && peer.address === address)?.id ?? null
}

/** The record, or what the files of an earlier release tell in its place. Null if the agent never had the configured address. */
export async function recall(own: Config): Promise<AddressRecord | null> {
  const configured = configuredIp(own)
  if (configured === null) return null
  const record = readRecord(own)
  if (record !== null || (await earlierId(own)) === null) return record
  return { configured, ip: configured, place: null, former: null, isCopy: false }
}

/** The configuration with the address in use wherever it names the configured one as that of this host. */
export function followed(own: Config, record: AddressRecord | null = readRecord(own)): Config {
  if (record === null || record.ip === record.configured) return own
  const isStale = (host: unknown): boolean =>
    typeof host === 'string' && canonical(host) === record.configured
  const found = new Map(own.origin.found)
  for (const [path, { value, where }] of own.origin.found) {
    if (!OWN_ADDRESS.test(path)) continue
    const moved = { where: `${where}, moved from ${record.configured}` }
    if (isStale(value)) found.set(path, { ...moved, value: record.ip })
    else if (isObject(value) && isStale(value.host))
      found.set(path, { ...moved, value: { ...value, host: record.ip } })
  }
  return own.origin.remake(found).config
}

function isIp(value: unknown): value is string {
  return typeof value === 'string' && canonical(value) === value
}

function isPlace(value: unknown): value is RecordedAddress {
  const { device, prefix, mac, beside, macs } = fieldsOf(value)
  if (typeof prefix !== 'number' || !Array.isArray(beside) || !Array.isArray(macs)) return false
  return [device, mac ?? '', ...beside, ...macs].every((each) => typeof each === 'string')
}
