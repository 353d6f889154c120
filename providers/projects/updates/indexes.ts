import { hash } from 'node:crypto'
import { type HttpResponse, httpRequest } from '../../../runtime/http-request.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { DOCKER_HUB, type ImageName } from '../model/image-names.ts'
import type { RegistryLogin } from '../model/version.ts'
import { HUB_URLS, MANIFEST_TYPES } from './docker-hub.ts'

/** The image of one platform in an index. */
export interface IndexEntry {
  /** Such as `linux/arm`, without a variant. */
  readonly platform: string
  readonly digest: string
}

type Get = (url: string, headers: Record<string, string>) => Promise<HttpResponse | null>

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/
const LIMITS = { bytesMax: 1 << 20, timeoutMs: 5_000 }

/**
 * Reads an index from its registry, because an engine tells only the platforms and not their digests. The manifest of a single image
 * has no entries. Returns null if the registry does not give out the content with this digest. Never rejects.
 */
export async function readIndex(
  { registry, path }: ImageName,
  digest: string,
  login: RegistryLogin | null,
  signal: AbortSignal,
): Promise<readonly IndexEntry[] | null> {
  const get: Get = (url, headers) => httpRequest(url, { ...LIMITS, headers, signal }).catch(() => null)
  // Docker also takes plain HTTP from a registry on loopback.
  const origin =
    registry === DOCKER_HUB
      ? HUB_URLS.registry
      : `${LOOPBACK.test(registry) ? 'http' : 'https'}://${registry}`
  const [url, accept] = [`${origin}/v2/${path}/manifests/${digest}`, MANIFEST_TYPES.join(', ')]
  let response = await get(url, { accept })
  if (response?.status === 401) {
    const authorization = await authorize(
      response.headers['www-authenticate'] ?? '',
      { registry, path },
      login,
      get,
    )
    if (authorization !== null) response = await get(url, { accept, authorization })
  }
  if (response?.status !== 200 || `sha256:${hash('sha256', response.text)}` !== digest) return null
  const { manifests } = fieldsOf(parseJson(response.text))
  return (Array.isArray(manifests) ? manifests : []).map((entry) => {
    const { os, architecture } = fieldsOf(fieldsOf(entry).platform)
    return { platform: `${os}/${architecture}`, digest: String(fieldsOf(entry).digest) }
  })
}

/** Returns the header that answers a registry's challenge. A login never leaves this host without TLS. */
async function authorize(
  challenge: string,
  { registry, path }: Pick<ImageName, 'registry' | 'path'>,
  login: RegistryLogin | null,
  get: Get,
): Promise<string | null> {
  const basic = login && `Basic ${Buffer.from(`${login.username}:${login.password}`).toString('base64')}`
  if (/^basic\b/i.test(challenge)) return basic
  const realm = URL.parse(/\brealm="([^"]*)"/i.exec(challenge)?.[1] ?? '')
  if (realm === null) return null
  if (realm.protocol !== 'https:' && !(LOOPBACK.test(registry) && LOOPBACK.test(realm.host))) return null
  realm.searchParams.set('service', /\bservice="([^"]*)"/i.exec(challenge)?.[1] ?? '')
  realm.searchParams.set('scope', `repository:${path}:pull`)
  const granted = await get(realm.href, basic ? { authorization: basic } : {})
  if (granted?.status !== 200) return null
  const fields = fieldsOf(parseJson(granted.text))
  return `Bearer ${fields.token ?? fields.access_token}`
}
