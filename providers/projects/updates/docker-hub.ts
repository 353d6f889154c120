import { type HttpResponse, httpRequest, parseRetryAfter } from '../../../runtime/http-request.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { DIGEST, type ImageName } from '../model/image-names.ts'
import type { RegistryLogin } from '../model/version.ts'
import type { TagAnswer } from './checks.ts'

export const HUB_URLS = { auth: 'https://auth.docker.io', registry: 'https://registry-1.docker.io' }
/** With fewer types than an engine accepts, the registry would answer with the digest of another manifest. */
export const MANIFEST_TYPES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
]

/**
 * Asks Docker Hub for the digest of a tag with HEAD. An engine would GET the manifest, which Docker Hub counts as a pull.
 * Returns null unless the answer is a digest or a rate limit, since an engine may still succeed through its proxy or mirror. Never rejects.
 */
export async function askDockerHub(
  { path, tag }: ImageName,
  login: RegistryLogin | null,
  signal: AbortSignal,
  urls = HUB_URLS,
): Promise<TagAnswer | null> {
  const send = (method: string, url: string, headers: Record<string, string>): Promise<HttpResponse | null> =>
    httpRequest(url, { method, headers, signal, bytesMax: 64 << 10 }).catch(() => null)
  const basic = login && Buffer.from(`${login.username}:${login.password}`).toString('base64')
  const granted = await send(
    'GET',
    `${urls.auth}/token?service=registry.docker.io&scope=repository:${path}:pull`,
    basic ? { authorization: `Basic ${basic}` } : {},
  )
  if (granted?.status !== 200) return limitIn(granted)
  const manifest = await send('HEAD', `${urls.registry}/v2/${path}/manifests/${tag}`, {
    authorization: `Bearer ${fieldsOf(parseJson(granted.text)).token}`,
    accept: MANIFEST_TYPES.join(', '),
  })
  const digest = String(manifest?.headers['docker-content-digest'])
  return manifest?.status === 200 && DIGEST.test(digest)
    ? { kind: 'found', digest, platforms: [] }
    : limitIn(manifest)
}

function limitIn(response: HttpResponse | null): TagAnswer | null {
  if (response?.status !== 429) return null
  const retryAfterMs = parseRetryAfter(response.headers['retry-after'], Date.now())
  return { kind: 'unreachable', reason: '429 Too Many Requests', retryAfterMs }
}
