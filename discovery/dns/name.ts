/** The domains this server is the authority for. */
export interface Domains {
  /** In lower case, without the last dot. The first is the configured one, which also has short names. */
  readonly domains: readonly string[]
  readonly datacenter: string
}

/** One interpretation of a name. Services, tags and nodes are in lower case; `tag` "" means none. */
export type NameInterpretation =
  | { readonly kind: 'apex' }
  /** The name of the name servers. */
  | { readonly kind: 'nameServer' }
  | { readonly kind: 'service'; readonly service: string; readonly tag: string }
  /** The instances of a service on one node. */
  | { readonly kind: 'onNode'; readonly service: string; readonly tag: string; readonly node: string }
  | { readonly kind: 'node'; readonly node: string }
  /** A name without records, but with names below it if the node exists. */
  | { readonly kind: 'aboveNode'; readonly node: string }
  /** The local address that leads to any copy of a service. */
  | { readonly kind: 'proxy'; readonly service: string; readonly tag: string }
  /** A name without records, but with names below it if that of a proxy ends with `name`. */
  | { readonly kind: 'aboveProxy'; readonly name: string }
  /** The prepared query that this name or id leads to. It is the only reading of its name. */
  | { readonly kind: 'query'; readonly name: string }
  | { readonly kind: 'address'; readonly hex: string }
  /** A name without records, but with names below it. The answer must not be NXDOMAIN (RFC 8020), or resolvers stop looking there. */
  | { readonly kind: 'between' }

/** The possible interpretations of a name. The first one that finds something counts. Without any, the name does not exist. */
export interface ParsedName {
  /** The domain it is under. */
  readonly domain: string
  readonly readings: readonly NameInterpretation[]
}

const SERVICE = 'service'
const NODE = 'node'
const ANY = 'any'
const QUERY = 'query'
const KINDS: readonly string[] = [SERVICE, NODE, QUERY, 'addr']
/** Kinds of names that Consul has and this server does not. No name exists at or below them. */
const FOREIGN_KINDS: readonly string[] = ['connect', 'ingress', 'virtual']
/** Most service names and most positions of a word that are tried, so that a name with 127 labels stays cheap. */
const SERVICE_LABELS_MAX = 8
const PLACES_MAX = 4
const BETWEEN: readonly NameInterpretation[] = [{ kind: 'between' }]

/**
 * Parses a name as Consul's DNS interface does, from the right and without regard to case:
 * `[tag.]svc.service[.dc].domain`, `_svc._tag[.service][.dc].domain`, `node.node[.dc].domain`, `hex.addr[.dc].domain`; and for one
 * node `[tag.]svc.service.node.node[.dc].domain`, also written `[tag.]svc[.service].node.node-name[.dc].domain`. Under the first domain
 * there are also the short `svc.domain` and `svc.node-name.domain`. `[tag.]svc.any[.dc].domain` and `_svc._tag.any[.dc].domain` are
 * proxies, and `name.query[.dc].domain` and `_name._tcp.query[.dc].domain` prepared queries. Null if the name is in none of the domains.
 */
export function parseName(name: string, zone: Domains): ParsedName | null {
  const asked = name.toLowerCase().replace(/\.$/, '')
  let domain: string | null = null
  for (const each of zone.domains) {
    const inside = asked === each || asked.endsWith(`.${each}`)
    if (inside && each.length > (domain?.length ?? -1)) domain = each
  }
  if (domain === null) return null
  if (asked === domain) return { domain, readings: [{ kind: 'apex' }] }
  const labels = asked.slice(0, -domain.length - 1).split('.')
  return { domain, readings: readingsOf(labels, zone.datacenter.toLowerCase(), domain === zone.domains[0]) }
}

/**
 * The owner of the SOA record for a name under `domain`: `service.consul` for `db.service.consul`, and likewise `node.dc1.consul` or
 * `dc1.consul`. A resolver may forward only such a part of the domain, and BIND then rejects an SOA record from above that part.
 */
export function soaOwner(name: string, domain: string, datacenter: string): string {
  const labels = name.toLowerCase().replace(/\.$/, '').split('.').slice(0, -domain.split('.').length)
  const rest = withoutDatacenter(labels, datacenter.toLowerCase()) ?? labels
  const from = KINDS.includes(rest.at(-1) ?? '') ? rest.length - 1 : rest.length
  return [...labels.slice(from), domain].join('.')
}

function readingsOf(
  labels: readonly string[],
  datacenter: string,
  short: boolean,
): readonly NameInterpretation[] {
  if (labels.length === 1 && labels[0] === 'ns') return [{ kind: 'nameServer' }]
  const rest = withoutDatacenter(labels, datacenter)
  if (rest === null || rest.length === 0) return BETWEEN
  const kind = rest.at(-1) ?? ''
  const before = rest.slice(0, -1)
  if (FOREIGN_KINDS.includes(kind)) return []
  if (rest.length <= 2 && rest.every(isUnderscored)) return rfc2782(rest)
  if (!KINDS.includes(kind)) {
    const others = [...nodeBehindKind(rest), ...(short ? shortReadings(rest) : [])]
    // A node or a service may be called "any". It keeps each name that no proxy has.
    return kind === ANY ? [...proxyReadings(before), ...others] : others
  }
  if (before.length === 0) return BETWEEN
  if (kind === NODE) return nodeReadings(before)
  if (kind === QUERY) return queryReadings(before)
  if (kind === 'addr') return before.length === 1 ? [{ kind: 'address', hex: before[0] ?? '' }] : []
  if (before.length <= 2 && before.every(isUnderscored)) return rfc2782(before)
  return serviceReadings(before).map(({ service, tag }) => ({ kind: 'service', service, tag }))
}

/** Strips `.dc1` or `.dc1.dc` from the right. Null for `dc` alone, which has names below it. */
function withoutDatacenter(labels: readonly string[], datacenter: string): readonly string[] | null {
  const last = labels.at(-1)
  if (last === datacenter) return labels.slice(0, -1)
  if (last !== 'dc') return labels
  if (labels.length === 1) return null
  return labels.at(-2) === datacenter ? labels.slice(0, -2) : labels
}

/** Consul takes the label before `service` as its name and everything before that as one tag. Service names with dots are tried after that. */
function serviceReadings(labels: readonly string[]): { service: string; tag: string }[] {
  return labels.slice(0, SERVICE_LABELS_MAX).map((_, i) => {
    const at = labels.length - 1 - i
    return { service: labels.slice(at).join('.'), tag: labels.slice(0, at).join('.') }
  })
}

/** In the form of RFC 2782 the protocol means nothing, as in Consul. */
function queryReadings(before: readonly string[]): readonly NameInterpretation[] {
  const name = before.join('.')
  if (name === '_tcp' || name === '_udp') return BETWEEN
  const isRfc2782 = before.length > 1 && isUnderscored(name) && isUnderscored(before.at(-1) ?? '')
  return [{ kind: 'query', name: isRfc2782 ? before.slice(0, -1).join('.').slice(1) : name }]
}

function proxyReadings(before: readonly string[]): readonly NameInterpretation[] {
  const isRfc2782 = before.length > 0 && before.length <= 2 && before.every(isUnderscored)
  if (isRfc2782) {
    return rfc2782(before).map((reading) =>
      reading.kind === 'service' ? { ...reading, kind: 'proxy' } : { kind: 'aboveProxy', name: '' },
    )
  }
  return [
    ...serviceReadings(before).map((each): NameInterpretation => ({ kind: 'proxy', ...each })),
    { kind: 'aboveProxy', name: before.join('.') },
  ]
}

/** `node.node`, then `….service.node.node` for every position of the word `service`, and `_svc._tag.node.node`. */
function nodeReadings(before: readonly string[]): readonly NameInterpretation[] {
  const readings: NameInterpretation[] = [{ kind: 'node', node: before.join('.') }]
  for (const at of placesOf(SERVICE, before)) {
    readings.push(...onNode(before.slice(0, at), before.slice(at + 1)))
  }
  const underscored = before.findIndex((label) => !isUnderscored(label))
  if (underscored > 0) readings.push(...onNode(before.slice(0, underscored), before.slice(underscored)))
  return readings
}

/** `[tag.]svc[.service].node.node-name`, for every position of the word `node`. */
function nodeBehindKind(labels: readonly string[]): readonly NameInterpretation[] {
  const readings: NameInterpretation[] = []
  for (const at of placesOf(NODE, labels)) {
    const before = labels.slice(0, at)
    readings.push(...onNode(before.at(-1) === SERVICE ? before.slice(0, -1) : before, labels.slice(at + 1)))
  }
  return readings
}

/** The positions at which a word stands with more labels after it. */
function placesOf(word: string, labels: readonly string[]): readonly number[] {
  const places: number[] = []
  for (let at = 0; at < labels.length - 1 && places.length < PLACES_MAX; at++) {
    if (labels[at] === word) places.push(at)
  }
  return places
}

/** `svc` on any node, or `svc.node-name`. */
function shortReadings(labels: readonly string[]): readonly NameInterpretation[] {
  const [service = '', ...node] = labels
  const anywhere: NameInterpretation[] = serviceReadings(labels)
    .filter(({ tag }) => tag === '')
    .map((each) => ({ kind: 'service', ...each }))
  if (node.length === 0) return [...anywhere, { kind: 'aboveNode', node: service }]
  const there = node.join('.')
  return [
    { kind: 'onNode', service, tag: '', node: there },
    ...anywhere,
    { kind: 'aboveNode', node: labels.join('.') },
  ]
}

function onNode(left: readonly string[], nodeLabels: readonly string[]): readonly NameInterpretation[] {
  const node = nodeLabels.join('.')
  if (left.length === 0) return [{ kind: 'aboveNode', node }]
  if (left.length <= 2 && left.every(isUnderscored)) {
    return rfc2782(left).map((reading) =>
      reading.kind === 'service' ? { ...reading, kind: 'onNode', node } : { kind: 'aboveNode', node },
    )
  }
  return serviceReadings(left).map(({ service, tag }) => ({ kind: 'onNode', service, tag, node }))
}

function isUnderscored(label: string): boolean {
  return label.startsWith('_')
}

/** `_svc._tag` (RFC 2782). `_tcp` means no tag; everything else is a tag, even `_udp`. */
function rfc2782(labels: readonly string[]): readonly NameInterpretation[] {
  const [service = '', tag] = labels.map((label) => label.slice(1))
  if (tag === undefined) return BETWEEN
  return [{ kind: 'service', service, tag: tag === 'tcp' ? '' : tag }]
}
