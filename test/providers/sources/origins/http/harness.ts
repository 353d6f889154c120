import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import http, { type IncomingMessage, type RequestListener } from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Content } from '../../../../../providers/sources/blobs.ts'
import { entriesOf, hashOf } from '../../../../../providers/sources/manifest.ts'
import type { FetchResult, FetchTask } from '../../../../../providers/sources/origins/fetcher.ts'
import { type HttpNetworkOptions, NETWORK } from '../../../../../providers/sources/origins/http/client.ts'
import { fetchHttp } from '../../../../../providers/sources/origins/http/fetch.ts'
import { fetchOci } from '../../../../../providers/sources/origins/oci/fetch.ts'
import { fetchS3 } from '../../../../../providers/sources/origins/s3/fetch.ts'
import { FetchedTree, type KnownFiles } from '../../../../../providers/sources/origins/tree.ts'
import type {
  HttpOrigin,
  OciOrigin,
  OriginCredentials,
  S3Origin,
} from '../../../../../providers/sources/source.ts'

interface Options {
  /** The value of the secret. */
  readonly value?: string | Buffer
  readonly stamp?: string | null
  readonly bytesMax?: number
  readonly signal?: AbortSignal
  readonly network?: Partial<HttpNetworkOptions>
  readonly known?: KnownFiles
}

/** By path: the content of a file, with `*` before it if it is executable; `-> TARGET` for a link; `/` for an empty folder. */
export type Files = Readonly<Record<string, string>>
type Outcome = (FetchResult & { readonly files: Files }) | null

const blobs = new Map<string, Buffer>()

/** Fetches a URL into the tree that the agent uses. */
export function fromHttp(
  url: string,
  given: Partial<HttpOrigin & OriginCredentials> & Options = {},
): Promise<Outcome> {
  const origin = {
    kind: 'http',
    url,
    unpack: 'auto',
    path: null,
    sha256: null,
    ...credentialsOf(given),
    ...given,
  } as const
  return run(fetchHttp, origin, given)
}

/** As `fromHttp`, for a bucket. The endpoint is no option, so that no test asks Amazon. */
export function fromS3(
  endpoint: string,
  url: string,
  given: Partial<Omit<S3Origin, 'endpoint'> & OriginCredentials> & Options = {},
): Promise<Outcome> {
  return run(
    fetchS3,
    { kind: 's3', url, region: 'us-east-1', ...credentialsOf(given), ...given, endpoint } as const,
    given,
  )
}

/** As `fromHttp`, for an artifact. */
export function fromOci(
  url: string,
  given: Partial<OciOrigin & OriginCredentials> & Options = {},
): Promise<Outcome> {
  return run(fetchOci, { kind: 'oci', url, path: null, ...credentialsOf(given), ...given } as const, given)
}

/** A server on loopback that ends with the test, and the requests that it has had. */
export async function serve(
  t: Test,
  listener: RequestListener,
  tls?: { readonly key: Buffer; readonly cert: Buffer },
): Promise<{ readonly url: string; readonly port: number; readonly requests: IncomingMessage[] }> {
  const server = tls ? https.createServer(tls, listener) : http.createServer(listener)
  const requests: IncomingMessage[] = []
  server.prependListener('request', (request) => requests.push(request))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  const { port } = server.address() as AddressInfo
  return { url: `${tls ? 'https' : 'http'}://127.0.0.1:${port}`, port, requests }
}

/** A resolver that gives every name these addresses. */
export function resolving(...addresses: readonly string[]): HttpNetworkOptions['lookup'] {
  const all = addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }))
  return (_, options, done) =>
    process.nextTick(() => (options.all ? done(null, all) : done(null, addresses[0] ?? '', all[0]?.family)))
}

export const refused = (message: RegExp) => ({ code: 'SRC_REFUSED', message })
export const failed = (message: RegExp) => ({ code: 'SRC_FAILED', message })

function credentialsOf({ value }: Options): OriginCredentials {
  return { secret: value === undefined ? null : 'login', user: null, ca: null }
}

async function run<Kind>(
  fetcher: (job: FetchTask<Kind>, network: HttpNetworkOptions) => Promise<FetchResult | null>,
  origin: Kind & OriginCredentials,
  {
    value,
    stamp = null,
    bytesMax = 64 * 2 ** 20,
    signal = new AbortController().signal,
    network,
    known = new Map(),
  }: Options,
): Promise<Outcome> {
  const tree = new FetchedTree({ add }, known, bytesMax)
  const folder = mkdtempSync(join(tmpdir(), 'constellation-fetch-'))
  try {
    const secret = value === undefined ? null : Buffer.from(value)
    const job = { origin, secret, stamp, tree, folder, bytesMax, signal }
    const fetched = await fetcher(job, { ...NETWORK, lookup: resolving('127.0.0.1'), ...network })
    if (fetched === null) return null
    if (readdirSync(folder).length > 0) throw new Error('the fetch has left files behind')
    const files = [...entriesOf(await tree.manifest())].map((entry) => {
      if (entry.kind !== 'file') return [entry.path, entry.kind === 'link' ? `-> ${entry.target}` : '/']
      return [entry.path, `${entry.isExecutable ? '*' : ''}${blobs.get(entry.hash)?.toString('latin1')}`]
    })
    return { ...fetched, files: Object.fromEntries(files) }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

async function add(content: Content): Promise<{ hash: string; bytes: number }> {
  const blob = Buffer.concat(await Array.fromAsync(content))
  const hash = hashOf(blob)
  blobs.set(hash, blob)
  return { hash, bytes: blob.length }
}
