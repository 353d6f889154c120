import { X509Certificate } from 'node:crypto'
import { fieldsOf, isObject, parseJson } from '../../../runtime/json.ts'
import { compareText } from '../../../runtime/text.ts'
import { AcmeError } from './errors.ts'
import { readProblem } from './problem.ts'
import type {
  AccountState,
  AcmeChallenge,
  AcmeDirectory,
  Authorization,
  Order,
  RenewalInfo,
} from './types.ts'

const URL_CHARS_MAX = 2048
const ITEMS_MAX = 1000
const CHAIN_LENGTH_MAX = 10
const NAME = /^(\*\.)?[\w.:-]{1,253}$/
const TOKEN = /^[\w-]{16,256}$/
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i
/** RFC 9773, section 4.3. */
const RENEWAL_RETRY_MS = { min: 60_000, usual: 6 * 3_600_000, max: 24 * 3_600_000 }

/** A successful response. Each reader below throws an AcmeError `ACME_BAD_ANSWER` that names the field at fault. */
export interface AcmeResponse {
  /** Of the request. */
  readonly url: string
  readonly text: string
  readonly location: string | undefined
  readonly retryAfterMs: number | null
}

/** Whether requests may go there: HTTPS, no login, and nothing that needs quoting. */
export function isHttpsUrl(value: unknown): value is string {
  if (typeof value !== 'string' || value.length > URL_CHARS_MAX || /[^!#-~]/.test(value)) return false
  const url = URL.parse(value)
  return url?.protocol === 'https:' && url.username + url.password === ''
}

export function readDirectory(answer: AcmeResponse): AcmeDirectory {
  const body = bodyOf(answer)
  const meta = fieldsOf(body.meta)
  return {
    newNonce: urlIn(body.newNonce, 'newNonce'),
    newAccount: urlIn(body.newAccount, 'newAccount'),
    newOrder: urlIn(body.newOrder, 'newOrder'),
    renewalInfo: urlOrNull(body.renewalInfo),
    termsOfService: urlOrNull(meta.termsOfService),
    externalAccountRequired: meta.externalAccountRequired === true,
    profiles: Object.keys(fieldsOf(meta.profiles))
      .filter((name) => /^[\w.-]{1,64}$/.test(name))
      .slice(0, 32),
  }
}

export function readAccount(answer: AcmeResponse): AccountState {
  return {
    url: locationOf(answer),
    status: oneOf(bodyOf(answer).status, ['valid', 'deactivated', 'revoked']),
  }
}

export function readOrder(answer: AcmeResponse, url: string = locationOf(answer)): Order {
  const body = bodyOf(answer)
  const status = oneOf(body.status, ['pending', 'ready', 'processing', 'valid', 'invalid'])
  return {
    url,
    status,
    names: listIn(body.identifiers, 'identifiers').map(nameIn).sort(compareText),
    expiresAt: timeOrNull(body.expires),
    authorizationUrls: listIn(body.authorizations ?? [], 'authorizations').map((each) =>
      urlIn(each, 'authorizations'),
    ),
    finalizeUrl: urlIn(body.finalize, 'finalize'),
    certificateUrl: status === 'valid' ? urlIn(body.certificate, 'certificate') : null,
    problem: readProblem(body.error),
    retryAfterMs: answer.retryAfterMs,
  }
}

export function readAuthorization(answer: AcmeResponse): Authorization {
  const body = bodyOf(answer)
  const name = nameIn(body.identifier)
  const challenges = listIn(body.challenges ?? [], 'challenges').map(fieldsOf)
  return {
    url: answer.url,
    status: oneOf(body.status, ['pending', 'valid', 'invalid', 'deactivated', 'expired', 'revoked']),
    name: name.replace(/^\*\./, ''),
    isWildcard: body.wildcard === true || name.startsWith('*.'),
    // The token of a name that is proven already is of no use, and some CAs leave it out.
    challenges: challenges.flatMap((each) =>
      body.status === 'pending' || each.token !== undefined ? challengeIn(each) : [],
    ),
    problem: challenges.map(({ error }) => readProblem(error)).find((problem) => problem !== null) ?? null,
    retryAfterMs: answer.retryAfterMs,
  }
}

/** Writes the chain anew, so that nothing but certificates reaches a server's configuration (RFC 8555, section 11.4). */
export function readChain({ text }: AcmeResponse): string {
  const blocks = text.split(/(?=-----BEGIN )/).filter((block) => block.startsWith('-----BEGIN '))
  if (blocks.length === 0 || blocks.length > CHAIN_LENGTH_MAX) throw lacks('chain')
  try {
    return blocks.map((block) => new X509Certificate(block).toString()).join('')
  } catch {
    throw lacks('chain')
  }
}

export function readRenewalInfo(answer: AcmeResponse): RenewalInfo {
  const { suggestedWindow, explanationURL } = bodyOf(answer)
  const start = timeOrNull(fieldsOf(suggestedWindow).start)
  const end = timeOrNull(fieldsOf(suggestedWindow).end)
  if (start === null || end === null || end <= start) throw lacks('suggestedWindow')
  const { min, usual, max } = RENEWAL_RETRY_MS
  const retryAfterMs = Math.min(Math.max(answer.retryAfterMs ?? usual, min), max)
  return { start, end, explanationUrl: urlOrNull(explanationURL), retryAfterMs }
}

function challengeIn({
  type,
  url,
  status,
  token,
}: Readonly<Record<string, unknown>>): readonly AcmeChallenge[] {
  if (type !== 'http-01' && type !== 'dns-01') return []
  if (typeof token !== 'string' || !TOKEN.test(token)) throw lacks('token')
  return [
    {
      type,
      url: urlIn(url, 'url'),
      status: oneOf(status, ['pending', 'processing', 'valid', 'invalid']),
      token,
    },
  ]
}

function bodyOf({ text }: AcmeResponse): Readonly<Record<string, unknown>> {
  const body = parseJson(text)
  if (!isObject(body)) throw lacks('JSON')
  return body
}

function locationOf({ location, url }: AcmeResponse): string {
  return urlIn(location && absolute(location, url), 'Location')
}

/** An absolute URL stays as it is, because the CA compares it letter by letter. */
function absolute(reference: string, base: string): string | undefined {
  return URL.canParse(reference) ? reference : URL.parse(reference, base)?.href
}

function urlIn(value: unknown, field: string): string {
  if (!isHttpsUrl(value)) throw lacks(`HTTPS URL in ${field}`)
  return value
}

function urlOrNull(value: unknown): string | null {
  return isHttpsUrl(value) ? value : null
}

function nameIn(identifier: unknown): string {
  const { value } = fieldsOf(identifier)
  if (typeof value !== 'string' || !NAME.test(value)) throw lacks('identifier')
  return value.toLowerCase()
}

function timeOrNull(value: unknown): number | null {
  const time = typeof value === 'string' && TIME.test(value) ? Date.parse(value) : Number.NaN
  return Number.isNaN(time) ? null : time
}

function listIn(value: unknown, field: string): readonly unknown[] {
  if (!Array.isArray(value) || value.length > ITEMS_MAX) throw lacks(field)
  return value
}

function oneOf<const Status extends string>(value: unknown, known: readonly Status[]): Status {
  const status = known.find((each) => each === value)
  if (status === undefined) throw lacks('status')
  return status
}

function lacks(what: string): AcmeError {
  return new AcmeError('ACME_BAD_ANSWER', `it has no valid ${what}`)
}
