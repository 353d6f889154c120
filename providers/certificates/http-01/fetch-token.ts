import { Agent } from 'node:https'
import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { HttpRequestError, type HttpResponse, httpRequest } from '../../../runtime/http-request.ts'
import { shorten } from '../../../runtime/text.ts'
import type { Challenge } from '../ordering/solver.ts'
import { CHALLENGE_PATH } from './routers.ts'

/** Where one Traefik takes the requests that visitors send to ports 80 and 443. */
export interface TraefikEntrance {
  readonly http: HostPort
  readonly https: HostPort
}

/** The codes of the findings about HTTP-01. */
export type TokenFaultCode =
  | 'challenge-no-traefik'
  | 'challenge-not-fetched'
  | 'challenge-port-closed'
  | 'challenge-swallowed'
  | 'challenge-not-routed'
  | 'challenge-intercepted'
  | 'challenge-redirect-fails'
  | 'challenge-sni-strict'
  | 'challenge-listener-unreachable'

/** Why a CA would not get the token. `seen` has no full stop. */
export interface TokenFault {
  readonly code: TokenFaultCode
  readonly seen: string
}

/** As many as Let's Encrypt follows. */
const REDIRECTS_MAX = 10
const REDIRECTS = [301, 302, 303, 307, 308]
/** Longer than the dial timeout of the routers. */
const TIMEOUT_MS = 3000
const BYTES_MAX = 4096
const TRAEFIK_404 = '404 page not found\n'

/**
 * Asks for a token as a CA does, but at this entrance: it follows redirects, and checks no certificate. A redirect changes only
 * the name that is asked for, never the address, so neither a label nor an answer can send the agent elsewhere.
 * Answers null if the token came. Never rejects.
 */
export async function fetchToken(
  { name, token, keyAuthorization }: Challenge,
  entrance: TraefikEntrance,
  signal: AbortSignal,
): Promise<TokenFault | null> {
  let url = new URL(`http://${name}${CHALLENGE_PATH}${token}`)
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const place = formatHostPort(placeOf(url, entrance))
    const asked = `${url.origin} at ${place}${redirects === 0 ? '' : ', to which a redirect leads,'}`
    const answer = await ask(url, place, signal)
    if (answer instanceof HttpRequestError) return ofError(answer, asked, redirects > 0)
    const { status, headers, text } = answer
    if (status === 200 && text.trimEnd() === keyAuthorization) return null
    if (!REDIRECTS.includes(status)) return ofAnswer(answer, asked, redirects > 0)
    const next = URL.parse(headers.location ?? '', url)
    if (next === null || !isFollowed(next, entrance)) {
      const target = JSON.stringify(shorten(next?.origin ?? headers.location ?? '', 100))
      const seen = `${asked} redirects to ${target}, and a CA follows only to ports 80 and 443 of a name`
      return { code: 'challenge-redirect-fails', seen }
    }
    url = next
  }
  return { code: 'challenge-redirect-fails', seen: `the redirects of http://${name} do not end` }
}

function placeOf({ protocol }: URL, { http, https }: TraefikEntrance): HostPort {
  return protocol === 'https:' ? https : http
}

/** A private CA may be set to the very ports of the entrance. */
function isFollowed(url: URL, entrance: TraefikEntrance): boolean {
  if (!/^https?:$/.test(url.protocol)) return false
  return url.port === '' || Number(url.port) === placeOf(url, entrance).port
}

async function ask(url: URL, place: string, signal: AbortSignal): Promise<HttpResponse | HttpRequestError> {
  // Neither agent keeps a connection or uses a proxy. Node takes the name for SNI from the header.
  const agent = url.protocol === 'https:' && new Agent({ rejectUnauthorized: false })
  const request = {
    headers: { host: url.host },
    connection: { agent },
    timeoutMs: TIMEOUT_MS,
    bytesMax: BYTES_MAX,
  }
  try {
    return await httpRequest(`${url.protocol}//${place}${url.pathname}${url.search}`, { ...request, signal })
  } catch (error) {
    if (!(error instanceof HttpRequestError)) throw error
    return error.code === 'HTTP_TOO_LARGE' && error.partial ? error.partial : error
  }
}

function ofError({ code, message }: HttpRequestError, asked: string, isRedirected: boolean): TokenFault {
  if (/unrecognized.name/i.test(`${code} ${message}`))
    return { code: 'challenge-sni-strict', seen: `${asked} refuses a name that has no certificate yet` }
  const [, alert] = /alert ([a-z ]+):/.exec(message) ?? []
  const seen = `${asked} gives no answer (${alert ? `TLS: ${alert}` : code})`
  if (isRedirected) return { code: 'challenge-redirect-fails', seen }
  const isClosed = ['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH'].includes(code)
  return { code: isClosed ? 'challenge-port-closed' : 'challenge-intercepted', seen }
}

function ofAnswer({ status, headers, text }: HttpResponse, asked: string, isRedirected: boolean): TokenFault {
  // Traefik does not name itself in a header, and its resolver answers an unknown token without a text.
  const { server } = headers
  if (status === 404 && text === '' && server === undefined && !isRedirected)
    return { code: 'challenge-swallowed', seen: `${asked} answers the challenge itself, with an empty 404` }
  if (status === 404 && text === TRAEFIK_404)
    return { code: 'challenge-not-routed', seen: `${asked} has no router for the challenge` }
  if ((status === 502 || status === 504) && server === undefined) {
    const seen = `${asked} answers ${status}: Traefik does not reach the port at which its agent serves challenges`
    return { code: 'challenge-listener-unreachable', seen }
  }
  const by = server === undefined ? '' : ` from the server ${JSON.stringify(shorten(String(server), 40))}`
  const seen = `${asked} answers ${status}${by}, without the token`
  return { code: isRedirected ? 'challenge-redirect-fails' : 'challenge-intercepted', seen }
}
