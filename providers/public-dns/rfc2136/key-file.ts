import { Denial } from '../writing/check-steps.ts'
import { canonicalName } from '../writing/records.ts'

/** A secret shared with the server (RFC 8945). */
export interface TsigKey {
  readonly name: string
  /** The name of the algorithm in messages. */
  readonly algorithm: string
  /** The name of its hash in node:crypto. */
  readonly hash: string
  readonly secret: Buffer
}

/** Quoted texts come first, because a secret in base64 may hold the two slashes that begin a comment. */
const TOKEN = /"[^"]*"?|(?:#|\/\/).*|\/\*[\s\S]*?(?:\*\/|$)|[{};]|[^\s{};"]+/g

/**
 * Parses the one `key` statement that tsig-keygen writes.
 * @throws DnsWriterError `DNS_DENIED`, whose message quotes nothing of the file
 */
export function parseKeyFile(text: string, path: string): TsigKey {
  const bad = (why: string): Denial =>
    new Denial(
      'credentials',
      `the key file ${path} ${why}: write it as tsig-keygen does, key "NAME" { algorithm hmac-sha256; secret "BASE64"; };`,
    )
  const words = (text.match(TOKEN) ?? [])
    .filter((token) => !/^(#|\/\/|\/\*|;)/.test(token))
    .map((token) => token.replaceAll('"', ''))
  if (words.length !== 8 || words[0] !== 'key' || words[2] !== '{' || words[7] !== '}')
    throw bad('does not hold exactly one key')
  const fields = new Map([3, 5].map((at) => [words[at], words[at + 1]]))
  const name = canonicalName(words[1] ?? '')
  if (name.length > 253 || !name.split('.').every((label) => /^[\w-]{1,63}$/.test(label)))
    throw bad('has no valid key name')
  const hash = /^hmac-(md5|sha(?:1|224|256|384|512))$/.exec(fields.get('algorithm')?.toLowerCase() ?? '')?.[1]
  if (hash === undefined) throw bad('names no known algorithm')
  const secret = fields.get('secret')?.replace(/\s/g, '') ?? ''
  if (!/^[A-Za-z0-9+/]{2,}={0,2}$/.test(secret)) throw bad('has no secret in base64')
  const algorithm = hash === 'md5' ? 'hmac-md5.sig-alg.reg.int' : `hmac-${hash}`
  return { name, algorithm, hash, secret: Buffer.from(secret, 'base64') }
}
