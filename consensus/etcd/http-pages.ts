import type { RequestOptions } from 'node:https'
import { httpRequest } from '../../runtime/http-request.ts'

const PAGE_BYTES_MAX = 8 << 20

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
  return (
    await httpRequest(url, { connection: { ...tls, agent: false }, timeoutMs, bytesMax: PAGE_BYTES_MAX })
  ).text
}
