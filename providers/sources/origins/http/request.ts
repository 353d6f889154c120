import { STATUS_CODES } from 'node:http'
import { FETCH_HEADER } from '../../../../runtime/http-request.ts'
import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { HttpOrigin } from '../../source.ts'
import type { FetchTask } from '../fetcher.ts'
import { isLoopback } from './addresses.ts'
import type { OriginHttpClient } from './client.ts'
import type { HttpDownload } from './download.ts'
import { secretLine } from './secret.ts'
import { conditionOf } from './stamp.ts'

export const REDIRECTS_MAX = 10
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308]
/** GitHub's API answers this path with JSON about the asset, unless the request asks for bytes. */
const ASSET_IN_API = /\/repos\/[^/]+\/[^/]+\/releases\/assets\/\d+$/
const ASSET_IN_BROWSER = /^\/[^/]+\/[^/]+\/releases\/(latest\/)?download\//

/** @throws SourceError `SRC_REFUSED` unless the text is a URL of HTTP or HTTPS without a login. `what` is its name in the error. */
export function parseUrl(text: string, what: string, base?: URL): URL {
  const url = URL.parse(text, base?.href)
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:')
    throw new SourceError('SRC_REFUSED', `${what} is no URL that begins with http:// or https://`)
  if (url.username + url.password !== '')
    throw new SourceError('SRC_REFUSED', `${what} holds a login; give that with --user and --secret`)
  return url
}

/**
 * Asks for the file of an origin, through its redirects. Answers where it was found, or null if it is still at `task.stamp`.
 * @throws SourceError unless the last status is 200
 */
export async function requestFile(
  client: OriginHttpClient,
  task: FetchTask<HttpOrigin>,
  first: URL,
  name: string,
): Promise<{ readonly url: URL; readonly download: HttpDownload } | null> {
  const login = loginOf(task, first)
  let url = first
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const isLoginSent = url.origin === first.origin
    const headers = {
      ...(isLoginSent && login),
      ...(ASSET_IN_API.test(url.pathname) && { accept: 'application/octet-stream' }),
    }
    const condition = conditionOf(url, task.stamp)
    let download = await client.request(url, { ...headers, ...condition }, name)
    if (download.status === 304 && Object.keys(condition).length > 0) {
      download.discard()
      const since = condition['if-modified-since']
      if (since === undefined) return null
      // That only says "not newer", which is also true of an older file that was put back.
      const told = download.headers['last-modified'] ?? (await timeOf(client, url, headers, name))
      if (told === undefined || Date.parse(told) === Date.parse(since)) return null
      download = await client.request(url, headers, name)
    }
    if (download.status === 200) return { url, download }
    download.discard()
    const next = redirectOf(download, url)
    if (next === null) throw refusalOf(download, url, name, adviceOnLogin(task, isLoginSent))
    url = next
  }
  throw new SourceError('SRC_REFUSED', `"${first.host}" redirects more than ${REDIRECTS_MAX} times`)
}

/** Returns where an answer sends its client on; null if it is no redirect. @throws SourceError `SRC_REFUSED` if that would leave HTTPS */
export function redirectOf({ status, headers: { location } }: HttpDownload, url: URL): URL | null {
  if (!REDIRECTS.includes(status) || location === undefined) return null
  // Node reads headers as Latin-1, and servers send UTF-8.
  const next = parseUrl(Buffer.from(location, 'latin1').toString(), `the redirect of "${url.host}"`, url)
  if (url.protocol === 'https:' && next.protocol === 'http:')
    throw new SourceError('SRC_REFUSED', `"${url.host}" redirects from HTTPS to plain HTTP at "${next.host}"`)
  return next
}

/** Tells by the status of a failed request whether the same one may soon succeed. */
export function codeOfStatus(status: number): 'SRC_FAILED' | 'SRC_REFUSED' {
  return status >= 500 || status === 408 || status === 429 ? 'SRC_FAILED' : 'SRC_REFUSED'
}

async function timeOf(
  client: OriginHttpClient,
  url: URL,
  headers: Readonly<Record<string, string>>,
  name: string,
): Promise<string | undefined> {
  const head = await client.request(url, headers, name, 'HEAD')
  head.discard()
  return head.status === 200 ? head.headers['last-modified'] : undefined
}

function loginOf({ origin, secret }: FetchTask<HttpOrigin>, url: URL): Readonly<Record<string, string>> {
  if (secret === null) return {}
  if (url.protocol === 'http:' && !isLoopback(url.hostname))
    throw new SourceError(
      'SRC_REFUSED',
      `the secret "${origin.secret}" is not sent over plain HTTP; use https://`,
    )
  const line = secretLine(secret, origin.secret)
  if (origin.user !== null)
    return { authorization: `Basic ${Buffer.from(`${origin.user}:${line}`).toString('base64')}` }
  if (!/^[!-~]+$/.test(line.trim()))
    throw new SourceError(
      'SRC_REFUSED',
      `the secret "${origin.secret}" is no token: it has spaces or is not ASCII. A password needs --user`,
    )
  return { authorization: `Bearer ${line.trim()}` }
}

function adviceOnLogin({ origin, secret }: FetchTask<HttpOrigin>, wasSent: boolean): string {
  if (secret === null)
    return 'if it needs a login, name a token with --secret, or a password with --user and --secret'
  if (!wasSent) return 'the secret is not sent there, because a redirect has led to another server'
  return `check the secret "${origin.secret}"${origin.user === null ? '' : ' and the user'}`
}

/** Forges answer 404 for what is private, even if the request has a token that would be enough for git or for their API. */
function adviceOnUrl({ pathname }: URL): string {
  if (ASSET_IN_BROWSER.test(pathname))
    return 'check the URL. A private release at GitHub needs --secret and a URL like https://api.github.com/repos/OWNER/REPO/releases/assets/ID'
  const mayBeRepository = /^(\/[^/]+)+\/[^/.]+\/?$/.test(pathname)
  return mayBeRepository ? 'check the URL, or add --git if it is that of a repository' : 'check the URL'
}

function refusalOf({ status, headers }: HttpDownload, url: URL, name: string, onLogin: string): SourceError {
  if (headers[FETCH_HEADER] !== undefined)
    return new SourceError('SRC_REFUSED', `"${url.host}" is the API of an agent, which cannot be a source`)
  const answer = `"${url.host}" answers ${status} ${STATUS_CODES[status] ?? 'Unknown'} for ${quoted(name)}`
  if (status === 401 || status === 403) return new SourceError('SRC_REFUSED', `${answer}; ${onLogin}`)
  if (status === 404 || status === 410)
    return new SourceError('SRC_REFUSED', `${answer}; ${adviceOnUrl(url)}`)
  return new SourceError(codeOfStatus(status), answer)
}
