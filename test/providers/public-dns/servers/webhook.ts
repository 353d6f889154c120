import type { WebhookEndpoint } from '../../../../providers/public-dns/webhook/endpoints.ts'
import type { Edits } from '../../../../providers/public-dns/webhook/plugin.ts'
import { type WebhookOptions, WebhookWriter } from '../../../../providers/public-dns/webhook/writer.ts'
import { Faults } from './faults.ts'
import { type Asked, type Reply, startHttpServer } from './http-server.ts'
import { type Backend, listedBy, PLUGINS, type PluginName } from './plugins.ts'
import { addressesAt, type TestZone, ZONE, type ZoneRecord } from './test-zone.ts'

const MEDIA_TYPE = 'application/external.dns.webhook+json;version=1'

/** The ways in which plugins differ. A test may change them at any time. */
interface Quirks {
  filter: unknown
  /** Without it, TXT records are dropped without an error. */
  holdsTexts: boolean
  listsTtls: boolean
  targetsMax: number
  /** A write fails at the first endpoint with such a name. What came before stays applied. */
  refuses: RegExp | null
  failsAfterApplying: boolean
  /** For a particular plugin: its service fails when this value is added. */
  failsToAdd: (target: string) => boolean
}

/** A fake plugin of external-dns. It has no transactions, deletes first, and wants old endpoints back as it listed them. */
export interface FakeWebhook extends TestZone<WebhookOptions> {
  readonly quirks: Quirks
  /** By `TYPE name`. */
  readonly endpoints: Map<string, WebhookEndpoint>
  /** Names that lost their last address, even for a moment. */
  readonly emptiedNames: string[]
}

const keyOf = ({ recordType, dnsName }: Pick<WebhookEndpoint, 'recordType' | 'dnsName'>): string =>
  `${recordType} ${dnsName.toLowerCase()}`

/** Starts the fake with an empty zone. Without `markers` it holds no TXT records of writers. With `plugin` it acts as that one does. */
export async function startWebhook({
  zone = ZONE,
  markers = true,
  plugin,
}: {
  readonly zone?: string
  readonly markers?: boolean
  readonly plugin?: PluginName
} = {}): Promise<FakeWebhook> {
  const faults = new Faults()
  const server = await startHttpServer(faults, {
    kindOf: ({ method, url }) => (method === 'POST' && url.pathname === '/records' ? 'write' : 'read'),
    answer: (asked) => route(asked, fake, plugin),
  })
  const endpoints = new Map<string, WebhookEndpoint>()
  const options = { zone, url: server.url, markers }
  const records = (): readonly ZoneRecord[] =>
    [...endpoints.values()].flatMap(({ dnsName, recordType: type, targets, recordTTL: ttlSeconds = 0 }) =>
      targets.map((target) => ({
        name: dnsName.toLowerCase(),
        type,
        value: target.replaceAll('"', ''),
        ttlSeconds,
      })),
    )
  const fake: FakeWebhook = {
    zone,
    options,
    faults,
    endpoints,
    emptiedNames: [],
    quirks: {
      filter: { include: [zone] },
      holdsTexts: markers,
      listsTtls: true,
      targetsMax: Infinity,
      refuses: null,
      failsAfterApplying: false,
      failsToAdd: () => false,
    },
    writer: (other) => new WebhookWriter({ ...options, ...other }),
    async add(dnsName, recordType, value, recordTTL = 300) {
      const key = keyOf({ dnsName, recordType })
      const targets = [...(endpoints.get(key)?.targets ?? []), recordType === 'TXT' ? `"${value}"` : value]
      endpoints.set(key, { dnsName, recordType, targets, recordTTL })
    },
    async remove(dnsName, recordType, value) {
      const key = keyOf({ dnsName, recordType })
      const targets =
        endpoints.get(key)?.targets.filter((target) => target.replaceAll('"', '') !== value) ?? []
      if (targets.length === 0) endpoints.delete(key)
      else endpoints.set(key, { ...endpoints.get(key), dnsName, recordType, targets })
    },
    records: async () => records(),
    addresses: async (name) => addressesAt(records(), name),
    stop: async () => server.stop(),
  }
  return fake
}

function route({ method, url, headers, body }: Asked, fake: FakeWebhook, plugin?: PluginName): Reply {
  const { quirks, endpoints } = fake
  const ok = (json: unknown): Reply => ({ status: 200, headers: { 'content-type': MEDIA_TYPE }, json })
  if (headers.accept !== MEDIA_TYPE) return { status: 406 }
  if (method === 'POST' && headers['content-type'] !== MEDIA_TYPE) return { status: 415 }
  switch (`${method} ${url.pathname}`) {
    case 'GET /':
      return ok(quirks.filter)
    case 'GET /records':
      if (endpoints.size === 0) return ok(null)
      return ok(plugin ? listedBy(plugin, [...endpoints.values()]) : [...endpoints.values()])
    case 'POST /adjustendpoints':
      return ok(
        JSON.parse(body).map((endpoint: WebhookEndpoint) => (plugin ? endpoint : adjusted(endpoint, quirks))),
      )
    case 'POST /records':
      if (plugin) return { status: applyAs(plugin, JSON.parse(body), fake) ? 204 : 500 }
      return { status: applyEdits(JSON.parse(body), fake) && !quirks.failsAfterApplying ? 204 : 500 }
    default:
      return { status: 404 }
  }
}

function adjusted(endpoint: WebhookEndpoint, { targetsMax }: Quirks): WebhookEndpoint {
  return {
    ...endpoint,
    targets: endpoint.targets.slice(0, targetsMax),
    recordTTL: Math.max(30, endpoint.recordTTL ?? 0),
  }
}

function applyEdits(edits: Partial<Edits>, { endpoints, quirks, emptiedNames }: FakeWebhook): boolean {
  const { create = [], updateOld = [], updateNew = [], delete: deletes = [] } = edits
  const stands = (old: WebhookEndpoint): boolean =>
    JSON.stringify(endpoints.get(keyOf(old))) === JSON.stringify(old)
  if (updateOld.map(keyOf).join() !== updateNew.map(keyOf).join()) return false
  if (![...deletes, ...updateOld].every(stands) || create.some((each) => endpoints.has(keyOf(each))))
    return false
  for (const old of deletes) {
    endpoints.delete(keyOf(old))
    const isServed = ['A', 'AAAA'].some((recordType) => endpoints.has(keyOf({ ...old, recordType })))
    if (old.recordType !== 'TXT' && !isServed) emptiedNames.push(old.dnsName)
  }
  for (const endpoint of [...updateNew, ...create]) {
    if (endpoint.targets.length === 0 || quirks.refuses?.test(endpoint.dnsName)) return false
    if (endpoint.recordType === 'TXT' && !quirks.holdsTexts) continue
    const { recordTTL = 0, ...stored } = adjusted(endpoint, quirks)
    endpoints.set(keyOf(endpoint), quirks.listsTtls ? { ...stored, recordTTL } : stored)
  }
  return true
}

function applyAs(plugin: PluginName, edits: Partial<Edits>, { endpoints, quirks }: FakeWebhook): boolean {
  const backend: Backend = {
    targetsOf: (endpoint) => endpoints.get(keyOf(endpoint))?.targets ?? [],
    add(endpoint, recordTTL = 0) {
      for (const target of endpoint.targets) {
        if (quirks.refuses?.test(endpoint.dnsName) || quirks.failsToAdd(target)) throw new Error('refused')
        const targets = [...new Set([...backend.targetsOf(endpoint), target])]
        endpoints.set(keyOf(endpoint), { ...endpoint, targets, recordTTL })
      }
    },
    remove(endpoint, gone) {
      const targets = backend.targetsOf(endpoint).filter((target) => !gone.includes(target))
      if (targets.length === 0) endpoints.delete(keyOf(endpoint))
      else endpoints.set(keyOf(endpoint), { ...endpoint, targets })
    },
    atomically(work) {
      const before = [...endpoints]
      try {
        work()
      } catch (error) {
        endpoints.clear()
        for (const [key, endpoint] of before) endpoints.set(key, endpoint)
        throw error
      }
    },
  }
  try {
    PLUGINS[plugin].apply({ create: [], updateOld: [], updateNew: [], delete: [], ...edits }, backend)
    return true
  } catch {
    return false
  }
}
