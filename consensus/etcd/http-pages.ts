import { get as getPlain, type IncomingMessage } from 'node:http'
import { get as getSecure, type RequestOptions } from 'node:https'

const PAGE_CHARS_MAX = 8 << 20

/** The size of a store and its quota, in bytes; 0 = not told. A negative quota is switched off. */
export interface Sizes {
  readonly bytes: number
  readonly quota: number
}

/** The version that an endpoint tells everybody over HTTP. @throws Error */
export async function askVersion(url: string, tls: RequestOptions, timeoutMs: number): Promise<string> {
  try {
    return String(JSON.parse(await page(`${url}/version`, tls, timeoutMs)).etcdserver)
  } catch (cause) {
    throw new Error('it tells its version neither to this user nor at /version', { cause })
  }
}

/** The sizes in the metrics of an endpoint, which need no login. Never rejects. */
export async function askSizes(url: string, tls: RequestOptions, timeoutMs: number): Promise<Sizes> {
  const metrics = await page(`${url}/metrics`, tls, timeoutMs).catch(() => '')
  const gauge = (name: string): number => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1]) || 0
  return { bytes: gauge('etcd_mvcc_db_total_size_in_bytes'), quota: gauge('etcd_server_quota_backend_bytes') }
}

async function page(url: string, tls: RequestOptions, timeoutMs: number): Promise<string> {
  const get = url.startsWith('https:') ? getSecure : getPlain
  const options = { ...tls, agent: false, signal: AbortSignal.timeout(timeoutMs) }
  const answer = await new Promise<IncomingMessage>((resolve, reject) =>
    get(url, options, resolve).on('error', reject),
  )
  let text = ''
  for await (const chunk of answer.setEncoding('utf8')) {
    text += chunk
    if (text.length > PAGE_CHARS_MAX) throw new Error('the page is too long')
  }
  return text
}
