import { X509Certificate } from 'node:crypto'
import { HASH } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { checkGitOrigin, topOf } from '../../../../providers/sources/origins/git/address.ts'
import { parseHostKeys } from '../../../../providers/sources/origins/git/host-keys.ts'
import { artifactNameOf } from '../../../../providers/sources/origins/oci/name.ts'
import type { Origin } from '../../../../providers/sources/source.ts'
import type { GivenOrigin } from './answers.ts'

/* No message here quotes a URL, a user or a certificate: a password may have slipped into any of them. */

/** The fields that only some kinds have. */
const FIELDS_OF = {
  git: ['ref', 'path', 'hostKeys'],
  http: ['unpack', 'path', 'sha256'],
  s3: ['endpoint', 'region'],
  oci: ['path'],
} as const satisfies Record<Origin['kind'], readonly (keyof GivenOrigin)[]>

/** `[user@]host:path`, as git and scp read it. */
const SCP_LIKE = /^(?:\w[\w.+-]*@)?(?:\w[\w.-]*|\[[\da-f:]+\]):(?![:-]|\/\/)[^@]+$/i
const NEEDS_SECRET =
  'take it out of the URL, store it with `constellation secrets set NAME`, and give --secret NAME, with --user if the server needs one'
export const NEEDS_KEY =
  'ssh needs a private key: store it with `constellation secrets set NAME --file KEY`, and give --secret NAME'
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g

/** Whether git reaches this URL by ssh. */
export function isSsh(url: string): boolean {
  return /^ssh:\/\//i.test(url) || SCP_LIKE.test(url)
}

/** A URL without its query string, which may hold a token. */
export function shownUrl(url: string): string {
  return url.replace(/\?.+$/s, '?***')
}

/** A text without the query string of this URL. */
export function withoutQuery(text: string, url: string): string {
  const query = /\?.+$/s.exec(url)?.[0]
  return query === undefined ? text : text.replaceAll(query, '?***')
}

/** @throws SourceError `SRC_REFUSED` if the URL has a password, or a user that may be a token */
export function checkNoPassword(url: string): void {
  // A password may hold a slash or a question mark, with which the URL does not parse.
  const authority = URL.canParse(url) ? /^[\w+.-]+:\/\/([^/?#]*)@/ : /^[\w+.-]+:\/\/(.*)@/s
  const user = authority.exec(url)?.[1]
  const isSecret = user === undefined ? /^[^/@:]+:[^/@]*@/.test(url) : user.includes(':') || !isSsh(url)
  if (isSecret)
    refuse(
      `the URL has a user, password or token, which all who may read the source would see; ${NEEDS_SECRET}`,
    )
}

/** The whole origin, with its defaults. Equal descriptions give equal JSON. @throws SourceError `SRC_REFUSED` with the remedy */
export function originOf(given: GivenOrigin): Origin {
  const { kind, url } = given
  checkNoPassword(url)
  if (/\p{Cc}|^\s|\s$/u.test(url)) refuse('the URL has a control character, or a space at one end')
  const own: readonly string[] = FIELDS_OF[kind]
  for (const field of Object.values(FIELDS_OF).flat())
    if (!own.includes(field) && (given[field] ?? null) !== null)
      refuse(`an origin of the kind ${kind} has no ${field}`)
  const { secret = null, user = null } = given
  if (secret !== null && !/^\w[\w.-]*$/.test(secret))
    refuse(
      '--secret takes the name of a secret, not its value; store that with `constellation secrets set NAME`',
    )
  if (user !== null && /[:\p{Cc}]/u.test(user))
    refuse('the user has a colon or a control character; give the password with --secret')
  if (user !== null && secret === null) refuse('a user needs --secret, which names its password or key')
  const credentials = { secret, user, ca: given.ca ? certificatesOf(given.ca) : null }
  return { ...{ git, http, s3, oci }[kind](given), ...credentials }
}

function git({ url, ref = null, path = null, hostKeys = [], ca, secret = null, user = null }: GivenOrigin) {
  const keys = hostKeys.flatMap(parseHostKeys)
  const origin = {
    kind: 'git',
    url,
    ref,
    path: topOf({ path }),
    hostKeys: [...new Set(keys)].sort(),
  } as const
  const { protocol } = checkGitOrigin({ ...origin, secret, user, ca: null })
  if (protocol !== 'ssh' && keys.length > 0) refuse('only ssh has host keys')
  if (protocol !== 'https' && ca) refuse('only https:// uses certificates; leave --ca out')
  if (protocol === 'ssh' && secret === null) refuse(NEEDS_KEY)
  return origin
}

function http({ url, unpack = 'auto', path = null, sha256 = null, ca }: GivenOrigin) {
  checkWeb(url, ca, 'the URL of a file or an archive begins with https:// or http://')
  if (sha256 !== null && !HASH.test(sha256.toLowerCase())) refuse('a SHA-256 has 64 hexadecimal digits')
  if (path !== null && unpack === 'no') refuse('a path is a folder in an archive, so it needs unpacking')
  return { kind: 'http', url, unpack, path: topOf({ path }), sha256: sha256?.toLowerCase() ?? null } as const
}

function s3({ url, endpoint = null, region, secret, user, ca }: GivenOrigin) {
  if (!/^s3:\/\/\w[\w.-]*(\/.*)?$/.test(url)) refuse('the URL of objects has the form s3://BUCKET/PREFIX')
  if (endpoint !== null) {
    checkNoPassword(endpoint)
    checkWeb(endpoint, ca, 'the endpoint begins with https:// or http://')
    if (/[?#]/.test(endpoint)) refuse('an endpoint has no query string')
  }
  if (region && !/^[\w-]+$/.test(region)) refuse('a region is like eu-central-1')
  if (secret && !user) refuse('S3 needs --user with the id of the access key, beside its secret')
  return { kind: 's3', url, endpoint, region: region ?? 'us-east-1' } as const
}

function oci({ url, path = null, secret, user }: GivenOrigin) {
  artifactNameOf(url)
  if (secret && !user) refuse('a registry needs --user beside the secret with the password or token')
  return { kind: 'oci', url, path: topOf({ path }) } as const
}

function checkWeb(url: string, ca: string | null | undefined, form: string): void {
  if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url)) refuse(form)
  if (ca && /^http:/i.test(url)) refuse('http:// uses no certificates; write https://, or leave --ca out')
}

/** Only the certificates, for a file may hold a private key too. */
export function certificatesOf(text: string): string {
  const found = text.match(CERTIFICATE) ?? refuse('--ca needs a file with certificates in PEM')
  try {
    return found.map((pem) => new X509Certificate(pem).toString()).join('')
  } catch {
    return refuse('a certificate of --ca is damaged')
  }
}

function refuse(message: string): never {
  throw new SourceError('SRC_REFUSED', message)
}
