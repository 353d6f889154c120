import { isIP, isIPv4, isIPv6 } from 'node:net'
import type { CatalogInstance, CatalogNode } from '../catalog/types.ts'
import { hostOf } from '../host-port.ts'
import { addressToHex } from './address.ts'
import type { ResourceRecord } from './records.ts'

/** Highest SRV weight (RFC 2782). */
const WEIGHT_MAX = 65_535

/** The question for which records are made, and what the names of their targets need. */
export interface RecordScope {
  /** The requested name. */
  readonly name: string
  readonly type: string
  /** The domain of the requested name. Targets get the same one. */
  readonly domain: string
  readonly datacenter: string
  /** TTL of answers about nodes, in seconds. */
  readonly nodeTtl: number
}

/** Answers, and the records that a client would ask for next. */
export interface Sections {
  readonly answers: readonly ResourceRecord[]
  readonly additionals: readonly ResourceRecord[]
}

/** A, AAAA or CNAME records of instances, in their order. At most `most` addresses; 0: all. */
export function addressRecords(
  instances: readonly CatalogInstance[],
  scope: RecordScope,
  ttl: number,
  most: number,
): ResourceRecord[] {
  const seen = new Set<string>()
  const answers: ResourceRecord[] = []
  for (const instance of instances) {
    for (const address of addressesOf(instance)) {
      if (seen.has(address)) continue
      seen.add(address)
      pushAddress(answers, scope.name, address, scope.type, ttl)
    }
    if (most > 0 && answers.length >= most) return answers.slice(0, most)
  }
  return answers.length > 0 ? answers : aliases(instances.map(addressOf), scope, ttl)
}

/** SRV records of instances, with the addresses of their targets. `named`: targets whose addresses are not known here. */
export function srvRecords(
  instances: readonly CatalogInstance[],
  scope: RecordScope,
  ttl: number,
  priorityOf: (instance: CatalogInstance) => number = () => 1,
): Sections & { readonly named: readonly string[] } {
  const named = new Set<string>()
  const answers = new Map<string, ResourceRecord>()
  const additionals = new Map<string, ResourceRecord>()
  for (const instance of instances) {
    const { port, weights } = instance.service
    const target = targetOf(instance, scope)
    if (target === null) continue
    const key = `${target} ${port}`
    if (answers.has(key)) continue
    // A prepared query can ignore a critical check.
    const weight = instance.status === 'critical' ? 0 : weights[instance.status]
    const data = {
      priority: priorityOf(instance),
      weight: Math.min(Math.max(weight, 0), WEIGHT_MAX),
      port,
      target,
    }
    answers.set(key, { name: scope.name, type: 'SRV', ttl, data })
    const targetTtl = target === nodeName(instance.node, scope) ? scope.nodeTtl : ttl
    const records: ResourceRecord[] = []
    for (const address of addressesOf(instance)) pushAddress(records, target, address, 'ANY', targetTtl)
    if (records.length === 0) named.add(target)
    for (const record of records) additionals.set(`${target} ${record.data}`, record)
  }
  return { answers: [...answers.values()], additionals: [...additionals.values()], named: [...named] }
}

/** Adds the record of an address if it is of the requested type, or if that is ANY. */
export function pushAddress(
  to: ResourceRecord[],
  name: string,
  address: string,
  type: string,
  ttl: number,
): void {
  if (isIPv4(address)) {
    if (type === 'A' || type === 'ANY') to.push({ name, type: 'A', ttl, data: address })
  } else if ((type === 'AAAA' || type === 'ANY') && isIPv6(address)) {
    to.push({ name, type: 'AAAA', ttl, data: address })
  }
}

/** A CNAME to the first address that is a name. A name can have only one (RFC 2181 §10.1). */
export function aliases(
  list: readonly string[],
  scope: Pick<RecordScope, 'name' | 'type'>,
  ttl: number,
): ResourceRecord[] {
  if (!['A', 'AAAA', 'CNAME', 'ANY'].includes(scope.type)) return []
  const target = list.map(hostOf).find((host) => host !== null && isIP(host) === 0 && isName(host))
  if (target === undefined || target === null) return []
  return [{ name: scope.name, type: 'CNAME', ttl, data: target.replace(/\.$/, '') }]
}

/** The DNS name of a node. It may be too long for DNS, see {@link isName}. */
export function nodeName(
  { record }: CatalogNode,
  { datacenter, domain }: Pick<RecordScope, 'datacenter' | 'domain'>,
): string {
  return `${record.name}.node.${datacenter}.${domain}`
}

/** Whether the text is a valid DNS name: labels of 1 to 63 bytes, 253 in all. */
export function isName(text: string): boolean {
  const name = text.replace(/\.$/, '')
  return (
    Buffer.byteLength(name) <= 253 &&
    name.split('.').every((label) => label !== '' && Buffer.byteLength(label) <= 63)
  )
}

/** A name that leads to the instance: that of its node, one made from its IP address, or the name it was registered with. */
function targetOf(instance: CatalogInstance, scope: RecordScope): string | null {
  const address = addressOf(instance)
  const host = hostOf(address)
  if (host === null) return null
  const ofNode = nodeName(instance.node, scope)
  if (address === instance.node.record.address && isName(ofNode)) return ofNode
  const hex = addressToHex(host)
  if (hex !== null) return `${hex}.addr.${scope.datacenter}.${scope.domain}`
  return isName(host) ? host.replace(/\.$/, '') : null
}

/** The address of an instance as it was registered, which may be any text. */
export function addressOf({ service, node }: CatalogInstance): string {
  return service.address === '' ? node.record.address : service.address
}

/** The address of an instance, and its address of the other IP version if one is registered. */
function addressesOf(instance: CatalogInstance): string[] {
  const main = hostOf(addressOf(instance)) ?? ''
  const { lan_ipv4: v4, lan_ipv6: v6 } = instance.service.taggedAddresses
  const result = [main]
  if (v4 !== undefined && !isIPv4(main) && isIPv4(v4.address)) result.push(v4.address)
  if (v6 !== undefined && !isIPv6(main) && isIPv6(v6.address)) result.push(v6.address)
  return result
}
