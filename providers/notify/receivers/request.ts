import { unescape as percentDecoded } from 'node:querystring'
import {
  type HttpRequestError,
  type HttpResponse,
  httpRequest,
  parseRetryAfter,
} from '../../../runtime/http-request.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { DeliveryError } from '../errors.ts'

const ANSWER_BYTES_MAX = 16 * 1024
/** These failures come before the first byte of the request. */
const NOT_CONNECTED = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)UNREACH|HTTP_CONNECT_TIMEOUT)$/

/** One request to a receiver. A login in the URL is sent as Basic authentication. */
export interface Request {
  readonly url: URL
  readonly method?: 'GET' | 'PUT'
  readonly headers?: Readonly<Record<string, string>>
  readonly json?: object
  /** A secret within `json`. */
  readonly secret?: string
  /** Reads the body of a 2xx, and answers why the notification was not taken after all. */
  readonly objection?: (body: string) => string | undefined
  /** Reads the body of a refusal. If the recipient has moved, it answers the JSON for the new one, and what to change. */
  readonly moved?: (body: string) => { readonly json: object; readonly advice: string } | undefined
}

/** Sends it, by default as a POST. @throws DeliveryError */
export async function send({ moved, ...request }: Request, signal: AbortSignal): Promise<void> {
  const { url, method, headers, json, secret = '', objection } = request
  const login = percentDecoded(`${url.username}:${url.password}`)
  const own = {
    ...(login === ':' ? {} : { authorization: `Basic ${Buffer.from(login).toString('base64')}` }),
    ...headers,
  }
  const response = await httpRequest(url.origin + url.pathname + url.search, {
    method: method ?? 'POST',
    headers: { ...(json && { 'content-type': 'application/json' }), ...own },
    body: JSON.stringify(json),
    bytesMax: ANSWER_BYTES_MAX,
    signal,
  }).catch(({ code, message, partial }: HttpRequestError) => {
    // The status tells whether the notification was taken, even if the body is too long or breaks off.
    if (partial !== undefined) return partial
    if (code === 'HTTP_ABORTED' || code === 'HTTP_TIMEOUT')
      throw new DeliveryError('NTF_FAILED', 'it did not answer in time')
    throw new DeliveryError(
      NOT_CONNECTED.test(code) ? 'NTF_UNREACHABLE' : 'NTF_FAILED',
      `the connection failed (${code === 'HTTP_INVALID' ? message : code})`,
    )
  })
  const { status, text } = response
  const said = summary(response, [url.href, login, secret, ...Object.values(own)])
  if (status >= 200 && status < 300) {
    const why = objection?.(text)
    if (why !== undefined) throw new DeliveryError('NTF_FAILED', `${said}, but ${why}`)
    return
  }
  const next = moved?.(text)
  if (next === undefined) throw refusal(response, said)
  await send({ ...request, json: next.json }, signal).catch(({ code, message, pauseMs }: DeliveryError) => {
    throw new DeliveryError(code, `${message}; ${next.advice}`, pauseMs)
  })
}

function summary({ status, text }: HttpResponse, secrets: readonly string[]): string {
  const fields = fieldsOf(parseJson(text))
  const words = fields.description ?? fields.error ?? fields.message ?? text.trim()
  return `it answered ${status}${isHarmless(words, secrets) ? ` "${words}"` : ''}`
}

function refusal({ status, headers, text }: HttpResponse, said: string): DeliveryError {
  const fields = fieldsOf(parseJson(text))
  if (status === 410) return new DeliveryError('NTF_GONE', `${said}: it wants no more notifications`)
  if ([400, 413, 422].includes(status)) return new DeliveryError('NTF_REJECTED', said)
  if (status < 400) return new DeliveryError('NTF_FAILED', `${said}: use the URL that it redirects to`)
  if (status <= 405) return new DeliveryError('NTF_FAILED', `${said}: check its URL and its token`)
  const pausesMs = [
    parseRetryAfter(headers['retry-after'], Date.now()),
    // Discord, Telegram and Matrix name the pause in the body.
    Number(fields.retry_after ?? fieldsOf(fields.parameters).retry_after) * 1000,
    Number(fields.retry_after_ms),
  ]
  return new DeliveryError('NTF_FAILED', said, Math.max(0, ...pausesMs.filter(Number.isFinite)))
}

/** Servers repeat requests in their errors. So only a few plain words are quoted, and none that are part of a secret. */
function isHarmless(words: unknown, secrets: readonly string[]): boolean {
  if (typeof words !== 'string' || !/^[a-z_ :.,'-]{1,80}$/i.test(words)) return false
  const pieces =
    secrets
      .join(' ')
      .toLowerCase()
      .match(/[a-z\d]{4,}/g) ?? []
  return !pieces.some((piece) => words.toLowerCase().includes(piece))
}
