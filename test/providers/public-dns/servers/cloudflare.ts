import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { domainToUnicode } from 'node:url'
import type { CloudflareOptions } from '../../../../providers/public-dns/cloudflare/api.ts'
import { CloudflareWriter } from '../../../../providers/public-dns/cloudflare/writer.ts'
import { ApiError, CloudflareZone, type Oracles } from './cloudflare-zone.ts'
import { Faults } from './faults.ts'
import { type Asked, type Reply, startHttpServer } from './http-server.ts'
import { addressesAt, type TestZone, ZONE, type ZoneRecord } from './test-zone.ts'

const TOKEN = 'token-of-the-test'
export const ZONE_ID = 'c0de'.repeat(8)

/** A test may change these at any time. */
interface Switches {
  rights: readonly ('zone' | 'read' | 'write')[]
  /** Why every request gets the code 9109, which has several meanings. */
  forbids: string | null
  hasBatches: boolean
  pageRecordsMax: number
  /** Pages after this one come empty. */
  pagesMax: number
}

/** A fake of Cloudflare's API that refuses whatever it does not know. */
export interface FakeCloudflare extends TestZone<CloudflareOptions> {
  readonly oracles: Oracles
  /** The records with their comments, and the history of the writes. */
  readonly store: CloudflareZone
  readonly switches: Switches
}

/** Starts the fake with an empty zone. */
export async function startCloudflare({
  zone = ZONE,
  address,
}: {
  readonly zone?: string
  readonly address?: string
} = {}): Promise<FakeCloudflare> {
  const store = new CloudflareZone(zone)
  const switches: Switches = {
    rights: ['zone', 'read', 'write'],
    forbids: null,
    hasBatches: true,
    pageRecordsMax: 5000,
    pagesMax: Infinity,
  }
  const faults = new Faults()
  const times: number[] = []
  const server = await startHttpServer(
    faults,
    {
      kindOf({ method, url }) {
        times.push(performance.now())
        if (performance.now() - (times.at(-1201) ?? -Infinity) < 300_000)
          store.oracles.overBudget.push(url.pathname)
        return method === 'GET' ? 'read' : 'write'
      },
      answer: (asked) => enveloped(() => route(asked, zone, store, switches)),
    },
    address,
  )
  const folder = mkdtempSync(join(tmpdir(), 'cloudflare-'))
  const options = { zone, tokenFile: join(folder, 'token'), baseUrl: `${server.url}/client/v4` }
  writeFileSync(options.tokenFile, `${TOKEN}\n`, { mode: 0o600 })
  const unquoted = (content: string): string => content.replaceAll('"', '')
  const records = (): readonly ZoneRecord[] =>
    [...store.records.values()].map(({ name, type, content, ttl }) => ({
      name,
      type,
      value: unquoted(content),
      ttlSeconds: ttl,
    }))
  return {
    zone,
    options,
    faults,
    store,
    switches,
    oracles: store.oracles,
    writer: (other) => new CloudflareWriter({ ...options, ...other }),
    add: async (name, type, content, ttl = 300) =>
      void store.transact({ posts: [{ name, type, content, ttl }] }, 'person'),
    async remove(name, type, value) {
      const deletes = [...store.records.values()].filter(
        (each) => each.name === name && each.type === type && unquoted(each.content) === value,
      )
      store.transact({ deletes }, 'person')
    },
    records: async () => records(),
    addresses: async (name) => addressesAt(records(), name),
    async stop() {
      server.stop()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

function enveloped(answer: () => object): Reply {
  try {
    return { status: 200, json: { success: true, errors: [], messages: [], ...answer() } }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    const { status, code, message } = error
    return { status, json: { success: false, errors: [{ code, message }], messages: [], result: null } }
  }
}

function route(
  { method, url, headers, body }: Asked,
  zone: string,
  store: CloudflareZone,
  switches: Switches,
): object {
  if (headers.authorization !== `Bearer ${TOKEN}` || 'x-auth-key' in headers || 'x-auth-email' in headers) {
    throw new ApiError(401, 10000, `Unknown: ${headers.authorization}`)
  }
  if (switches.forbids !== null) throw new ApiError(403, 9109, switches.forbids)
  if (method === 'GET' && url.pathname === '/client/v4/zones') {
    const isSeen = switches.rights.includes('zone') && url.searchParams.get('name') === zone
    return { result: isSeen ? [{ id: ZONE_ID, name: domainToUnicode(zone), status: 'active' }] : [] }
  }
  const [, zoneId, id] = /^\/client\/v4\/zones\/(\w+)\/dns_records(?:\/(\w+))?$/.exec(url.pathname) ?? []
  if (zoneId !== ZONE_ID) throw new ApiError(404, 7003, 'No such zone')
  if (!switches.rights.includes(method === 'GET' ? 'read' : 'write'))
    throw new ApiError(403, 10000, 'Not allowed')
  if (body !== '' && headers['content-type'] !== 'application/json') throw new ApiError(400, 1004, 'No JSON')
  const fields = JSON.parse(body || '{}')
  if (id === undefined) {
    if (method === 'GET') return pageOf([...store.records.values()], url.searchParams, switches)
    if (method === 'POST') return { result: store.transact({ posts: [fields] }, 'writer').posts?.[0] }
  } else if (id === 'batch') {
    if (method === 'POST' && switches.hasBatches) return { result: store.transact(fields, 'writer') }
  } else {
    if (method === 'PATCH')
      return { result: store.transact({ patches: [{ ...fields, id }] }, 'writer').patches?.[0] }
    if (method === 'DELETE')
      return { result: { id: store.transact({ deletes: [{ id }] }, 'writer').deletes?.[0]?.id } }
  }
  throw new ApiError(404, 7000, 'No such route')
}

function pageOf(all: readonly object[], query: URLSearchParams, switches: Switches): object {
  if ([...query.keys()].some((key) => key !== 'page' && key !== 'per_page'))
    throw new ApiError(400, 1004, 'Unknown filter')
  const page = Number(query.get('page') ?? 1)
  const size = Math.min(switches.pageRecordsMax, Number(query.get('per_page') ?? 100))
  const result = page > switches.pagesMax ? [] : all.slice((page - 1) * size, page * size)
  const pages = Math.ceil(all.length / size)
  return {
    result,
    result_info: { page, per_page: size, count: result.length, total_count: all.length, total_pages: pages },
  }
}
