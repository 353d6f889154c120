import { isIP } from 'node:net'
import { shuffle } from '../../runtime/shuffle.ts'
import type { Catalog, CatalogInstance, CatalogNode } from '../catalog/types.ts'
import { hostOf } from '../host-port.ts'
import { addressToHex, hexToAddress } from './address.ts'
import { followAliases, type Lookup } from './alias-chain.ts'
import { InstanceChooser } from './instances.ts'
import { type Domains, type NameInterpretation, type ParsedName, parseName, soaOwner } from './name.ts'
import { NameIndex } from './name-index.ts'
import { isAboveProxy, NO_PROXY_NAMES, type ProxyName, type ProxyNames, proxyRecords } from './proxy-names.ts'
import { NO_QUERY_NAMES, type QueryNames, type QueryResult } from './query-names.ts'
import { CLASS_ANY, CLASS_IN, type DnsAnswer, EXTENDED, empty, type ResourceRecord } from './records.ts'
import { isReverseName, reverseAddress } from './reverse.ts'
import {
  addressOf,
  addressRecords,
  aliases,
  isName,
  nodeName,
  pushAddress,
  type RecordScope,
  type Sections,
  srvRecords,
} from './service-records.ts'
import { serviceTtls, type Ttls } from './ttl.ts'

/** Which names are answered, and how. */
export interface Zone extends Domains {
  readonly ttls: Ttls
  /** Leaves out instances with a warning, too. */
  readonly onlyPassing: boolean
  /** Most addresses of a service in one answer, chosen at random each time; 0: all. */
  readonly addressesMax: number
  /** `node.meta.zone` of this node, which is a place and no DNS zone. Instances of a service that run there come first. */
  readonly nodeZone?: string | undefined
}

interface Question {
  readonly name: string
  /** Name of the type in upper case, such as "A", or `TYPE65` for one without a name here. */
  readonly type: string
  readonly class: number
  /** The IP address of whoever wants to know. */
  readonly source?: () => string
}

/** Most name servers listed for the zone. */
const NAME_SERVERS_MAX = 3
/** Most SRV targets whose names are resolved for one answer. Each costs as much as two questions. */
const TARGETS_MAX = 8
const NOTHING: Sections = { answers: [], additionals: [] }
/** Zone transfers and other types that do not ask about one name (RFC 5936, 6895 §3.1). */
const META_TYPES: readonly string[] = ['TYPE249', 'TYPE250', 'TYPE251', 'TYPE252', 'TYPE253', 'TYPE254']

/**
 * Answers questions from the catalog. A pure view, except that `random` (in [0, 1)) shuffles the instances. Instances with a
 * critical check, their own or one of their node, are left out.
 */
export class DnsView {
  readonly #catalog: Catalog
  readonly #complete: () => boolean
  readonly #proxies: ProxyNames
  readonly #queries: QueryNames
  readonly #zone: Zone
  readonly #random: () => number
  readonly #names: NameIndex
  readonly #chooser: InstanceChooser
  readonly #ttlOf: (service: string) => number

  constructor(
    catalog: Catalog,
    zone: Zone,
    random: () => number,
    complete = () => catalog.synced,
    proxies = NO_PROXY_NAMES,
    queries = NO_QUERY_NAMES,
  ) {
    this.#queries = queries
    this.#proxies = proxies
    this.#catalog = catalog
    this.#complete = complete
    this.#zone = zone
    this.#random = random
    this.#names = new NameIndex(catalog)
    this.#chooser = new InstanceChooser(catalog, zone.onlyPassing)
    this.#ttlOf = serviceTtls(zone.ttls.service)
  }

  answer(question: Question): DnsAnswer {
    if (META_TYPES.includes(question.type)) return empty('NOTIMP')
    if (question.class !== CLASS_IN && question.class !== CLASS_ANY) return empty('REFUSED')
    const parsed = parseName(question.name, this.#zone)
    if (parsed === null) {
      if (isReverseName(question.name)) return this.#reverse(question)
      return { ...empty('REFUSED', { code: EXTENDED.notAuthoritative, text: '' }), elsewhere: true }
    }
    const scope = this.#scope(question, parsed.domain)
    if (this.#proxyOf(parsed)?.at === null) {
      const text = 'this agent does not listen for that name; constellation reach says why'
      return empty('SERVFAIL', { code: EXTENDED.other, text })
    }
    const [first] = parsed.readings
    if (first?.kind === 'query') return this.#queryAnswer(first.name, scope, question.source)
    const found = this.#resolve(parsed, scope)
    if (found === null) return this.#noSuchName(this.#unhealthy(parsed), scope)
    if (found.answers.length === 0) return because(this.#noHost(parsed), this.#negative('NOERROR', scope))
    return this.#positive(found, scope)
  }

  #positive(found: Sections, { name, type }: RecordScope): DnsAnswer {
    const answer: DnsAnswer = { rcode: 'NOERROR', authoritative: true, authorities: [], ...found }
    if (type !== 'A' && type !== 'AAAA') return answer
    return { ...answer, ...followAliases(name, answer.answers, this.#lookup(type)) }
  }

  #queryAnswer(name: string, scope: RecordScope, source: Question['source']): DnsAnswer {
    const result = this.#queries.find(
      name,
      () => this.#names.nodesAt(addressToHex(source?.() ?? '') ?? '')[0],
    )
    if (result !== undefined && 'failure' in result)
      return empty('SERVFAIL', { code: EXTENDED.other, text: result.failure })
    if (result === undefined || result.instances.length === 0) {
      if (this.#queries.isAbove(name)) return this.#negative('NOERROR', scope)
      return this.#noSuchName(result ? 'the query finds no healthy instance' : null, scope)
    }
    const found = this.#queryRecords(result, scope)
    if (found.answers.length === 0) return this.#negative('NOERROR', scope)
    return { ...this.#positive(found, scope), isForSource: result.isForSource }
  }

  #queryRecords({ instances, service, ttl }: QueryResult, scope: RecordScope): Sections {
    return this.#records(instances, scope, ttl ?? this.#ttlOf(service))
  }

  #scope({ name, type }: Question, domain: string): RecordScope {
    return { name, type, domain, datacenter: this.#zone.datacenter, nodeTtl: this.#zone.ttls.node }
  }

  /**
   * The records of the first reading that has any; a proxy shares its name with no other. Without records: an empty result if one of
   * the names exists, else null.
   */
  #resolve({ readings }: ParsedName, scope: RecordScope): Sections | null {
    let exists: Sections | null = null
    for (const reading of readings) {
      const found = this.#read(reading, scope)
      if (found !== null && (found.answers.length > 0 || reading.kind === 'proxy')) return found
      exists ??= found
    }
    return exists
  }

  /** Null if the name does not exist; an empty result if it has no record of the type. */
  #read(reading: NameInterpretation, scope: RecordScope): Sections | null {
    switch (reading.kind) {
      case 'apex':
        return this.#apex(scope)
      case 'nameServer':
        return { answers: this.#nameServers(scope).flatMap(({ addresses }) => addresses), additionals: [] }
      case 'service':
        return this.#service(reading.service, reading.tag, null, scope)
      case 'onNode': {
        const node = this.#names.node(reading.node)
        return node === undefined ? null : this.#service(reading.service, reading.tag, node, scope)
      }
      case 'node':
        return this.#node(reading.node, scope)
      case 'aboveNode': {
        const { node } = reading
        return this.#names.node(node) === undefined && !this.#names.isAboveNode(node) ? null : NOTHING
      }
      case 'proxy': {
        const at = this.#proxies.find(reading.service, reading.tag)?.at
        return at ? proxyRecords(at, scope, this.#ttlOf(reading.service)) : null
      }
      case 'aboveProxy':
        return isAboveProxy(this.#proxies, reading.name) ? NOTHING : null
      case 'query': {
        // An alias has led here.
        const result = this.#queries.find(reading.name, () => undefined)
        return result === undefined || 'failure' in result ? null : this.#queryRecords(result, scope)
      }
      case 'address':
        return address(reading.hex, scope, this.#zone.ttls.node)
      case 'between':
        return this.#between(scope)
    }
  }

  #proxyOf({ readings }: ParsedName): ProxyName | undefined {
    for (const reading of readings) {
      const found = reading.kind === 'proxy' ? this.#proxies.find(reading.service, reading.tag) : undefined
      if (found !== undefined) return found
    }
    return undefined
  }

  /** A name that owns the SOA record of negative answers also has that record when somebody asks for it. */
  #between({ name, type, domain, datacenter }: RecordScope): Sections {
    const isOwner = soaOwner(name, domain, datacenter) === name.toLowerCase().replace(/\.$/, '')
    return isOwner && type === 'SOA' ? { answers: [this.#soa(name, domain)], additionals: [] } : NOTHING
  }

  #apex(scope: RecordScope): Sections {
    const answers: ResourceRecord[] = []
    const additionals: ResourceRecord[] = []
    if (wants(scope, 'SOA')) answers.push(this.#soa(scope.name, scope.domain))
    if (wants(scope, 'NS')) {
      for (const { target, addresses } of this.#nameServers({ ...scope, type: 'ANY' })) {
        answers.push({ name: scope.name, type: 'NS', ttl: scope.nodeTtl, data: target })
        additionals.push(...addresses.map((record) => ({ ...record, name: target })))
      }
    }
    return { answers, additionals }
  }

  /** The first living nodes, since every agent answers. Their address records have the name of the scope. */
  #nameServers(scope: RecordScope): { readonly target: string; readonly addresses: ResourceRecord[] }[] {
    const servers: { readonly target: string; readonly addresses: ResourceRecord[] }[] = []
    for (const node of this.#catalog.nodes()) {
      const target = nodeName(node, scope)
      const { address, declared } = node.record
      // A declared node has no agent to answer, and a name server must not be an alias (RFC 2181 §10.3).
      if (!node.alive || declared !== undefined || isIP(address) === 0 || !isName(target)) continue
      const addresses: ResourceRecord[] = []
      pushAddress(addresses, scope.name, address, scope.type, scope.nodeTtl)
      if (servers.push({ target, addresses }) === NAME_SERVERS_MAX) break
    }
    return servers
  }

  #service(service: string, tag: string, on: CatalogNode | null, scope: RecordScope): Sections | null {
    const found = this.#chooser.choose(service, tag)
    const here = ({ node }: CatalogInstance) => on === null || node.record.id === on.record.id
    const healthy = on === null ? found.healthy : found.healthy.filter(here)
    if (healthy.length === 0) {
      const above = on === null && (found.aboveTag || (tag === '' && this.#names.isAboveService(service)))
      return above ? NOTHING : null
    }
    const [shuffled, ttl] = [shuffle(healthy, this.#random), this.#ttlOf(service)]
    const { nodeZone } = this.#zone
    const isFar = ({ node }: CatalogInstance): boolean => node.record.meta.zone !== nodeZone
    if (!nodeZone || healthy.every(isFar)) return this.#records(shuffled, scope, ttl)
    // The others stay in the answer, because software that forms a cluster finds its peers by this name.
    const priorityOf = (instance: CatalogInstance): number => (isFar(instance) ? 2 : 1)
    return this.#records(
      shuffled.toSorted((a, b) => priorityOf(a) - priorityOf(b)),
      scope,
      ttl,
      priorityOf,
    )
  }

  #records(
    instances: readonly CatalogInstance[],
    scope: RecordScope,
    ttl: number,
    priorityOf?: (instance: CatalogInstance) => number,
  ): Sections {
    if (scope.type === 'SRV') {
      const { answers, additionals, named } = srvRecords(instances, scope, ttl, priorityOf)
      if (named.length === 0) return { answers, additionals }
      return { answers, additionals: [...additionals, ...this.#addressesOf(named)] }
    }
    return {
      answers: addressRecords(instances, scope, ttl, this.#zone.addressesMax),
      additionals: [],
    }
  }

  #node(name: string, scope: RecordScope): Sections | null {
    const found = this.#names.node(name)
    if (found === undefined) return this.#names.isAboveNode(name) ? NOTHING : null
    const { address, meta } = found.record
    const ttl = this.#zone.ttls.node
    const answers: ResourceRecord[] = []
    pushAddress(answers, scope.name, hostOf(address) ?? '', scope.type, ttl)
    if (answers.length === 0) answers.push(...aliases([address], scope, ttl))
    // A name with an alias has no other records (RFC 1034 §3.6.2).
    if (wants(scope, 'TXT') && !answers.some(({ type }) => type === 'CNAME')) {
      for (const key of Object.keys(meta).sort()) {
        const text = key.startsWith('rfc1035-') ? (meta[key] ?? '') : `${key}=${meta[key]}`
        answers.push({ name: scope.name, type: 'TXT', ttl, data: characterStrings(text) })
      }
    }
    return { answers, additionals: [] }
  }

  /** Answers a reverse lookup with the names of the nodes at the address, or else of the services there. */
  #reverse(question: Question): DnsAnswer {
    const domain = this.#zone.domains[0] ?? ''
    const scope = this.#scope(question, domain)
    const hex = reverseAddress(question.name)
    // The owner has to lie within whichever network a resolver forwards, so it is the smallest one.
    const owner = (hex === null ? question.name : question.name.replace(/^[^.]*\./, '')).replace(/\.$/, '')
    // An incomplete address: there may be names below it.
    if (hex === null) return { ...this.#negative('NOERROR', scope, owner), elsewhere: true }
    const nodes = this.#names.nodesAt(hex).map((node) => nodeName(node, scope))
    const services = this.#names.servicesAt(hex)
    const targets =
      nodes.length > 0 ? nodes : services.map((name) => `${name}.service.${scope.datacenter}.${domain}`)
    if (targets.length === 0) return { ...this.#negative(this.#missing(), scope, owner), elsewhere: true }
    if (!wants(scope, 'PTR')) return this.#negative('NOERROR', scope, owner)
    const ttl = this.#zone.ttls.node
    const answers = targets
      .filter(isName)
      .map((data): ResourceRecord => ({ name: question.name, type: 'PTR', ttl, data }))
    return { rcode: 'NOERROR', authoritative: true, answers, authorities: [], additionals: [] }
  }

  /** Returns the lookup for names that an alias leads to. */
  #lookup(type: string): Lookup {
    return (name) => {
      const parsed = parseName(name, this.#zone)
      if (parsed === null) return null
      return this.#resolve(parsed, this.#scope({ name, type, class: CLASS_IN }, parsed.domain))?.answers ?? []
    }
  }

  /** The addresses of SRV targets that are names of this zone. */
  #addressesOf(targets: readonly string[]): readonly ResourceRecord[] {
    const records = new Map<string, ResourceRecord>()
    for (const target of targets.slice(0, TARGETS_MAX)) {
      for (const type of ['A', 'AAAA']) {
        const lookup = this.#lookup(type)
        const chain = followAliases(target, lookup(target) ?? [], lookup).answers
        if (chain.at(-1)?.type !== type) continue
        for (const record of chain) records.set(`${record.name} ${record.type} ${record.data}`, record)
      }
    }
    return [...records.values()]
  }

  #noSuchName(why: string | null, scope: RecordScope): DnsAnswer {
    const rcode = this.#missing()
    if (rcode === 'SERVFAIL') {
      const text = 'this node has not exchanged its catalog with another yet'
      return empty(rcode, { code: EXTENDED.notReady, text })
    }
    return because(why, this.#negative(rcode, scope))
  }

  /** The code for a missing name. A node that has just started knows only itself, so it cannot say that a name does not exist. */
  #missing(): 'NXDOMAIN' | 'SERVFAIL' {
    return this.#complete() ? 'NXDOMAIN' : 'SERVFAIL'
  }

  /** The reason for a missing name if the service has instances but none is healthy; else null. */
  #unhealthy({ readings }: ParsedName): string | null {
    for (const reading of readings) {
      if (reading.kind !== 'service' && reading.kind !== 'onNode') continue
      const { all } = this.#chooser.choose(reading.service, reading.tag)
      if (all.length > 0) return `no instance of ${reading.service} is healthy, of ${all.length}`
    }
    return null
  }

  /** The reason for a missing record if a healthy instance has an address that is none; else null. */
  #noHost({ readings }: ParsedName): string | null {
    for (const reading of readings) {
      if (reading.kind !== 'service' && reading.kind !== 'onNode') continue
      const { healthy } = this.#chooser.choose(reading.service, reading.tag)
      const odd = healthy.find((instance) => hostOf(addressOf(instance)) === null)
      if (odd === undefined) continue
      const address = JSON.stringify(addressOf(odd).slice(0, 80))
      return `the address of ${reading.service} on ${odd.node.record.name}, ${address}, is no IP address and no host name`
    }
    return null
  }

  #negative(
    rcode: 'NOERROR' | 'NXDOMAIN' | 'SERVFAIL',
    { name, domain, datacenter }: RecordScope,
    owner = soaOwner(name, domain, datacenter),
  ): DnsAnswer {
    if (rcode === 'SERVFAIL') return empty(rcode)
    return { ...empty(rcode), authoritative: true, authorities: [this.#soa(owner, domain)] }
  }

  #soa(name: string, domain: string): ResourceRecord {
    return {
      name,
      type: 'SOA',
      ttl: this.#zone.ttls.negative,
      data: {
        mname: `ns.${domain}`,
        rname: `hostmaster.${domain}`,
        serial: this.#catalog.index % 2 ** 32,
        refresh: 3600,
        retry: 600,
        expire: 86400,
        minimum: this.#zone.ttls.negative,
      },
    }
  }
}

function because(text: string | null, answer: DnsAnswer): DnsAnswer {
  return text === null ? answer : { ...answer, reason: { code: EXTENDED.other, text } }
}

function wants(scope: RecordScope, type: string): boolean {
  return scope.type === type || scope.type === 'ANY'
}

/** The record for a name that contains an address in hex. */
function address(hex: string, scope: RecordScope, ttl: number): Sections | null {
  const spelt = hexToAddress(hex)
  if (spelt === null) return null
  const answers: ResourceRecord[] = []
  pushAddress(answers, scope.name, spelt, scope.type, ttl)
  return { answers, additionals: [] }
}

/** TXT data comes in strings of at most 255 bytes (RFC 1035 §3.3). */
function characterStrings(text: string): Buffer[] {
  const bytes = Buffer.from(text)
  const strings: Buffer[] = []
  for (let at = 0; at < bytes.length; at += 255) strings.push(bytes.subarray(at, at + 255))
  return strings.length === 0 ? [Buffer.alloc(0)] : strings
}
