import { isIP } from 'node:net'
import { domainToASCII } from 'node:url'
import { lookalikeIn } from '../../../../runtime/documents/typography.ts'
import { HOST_NAME_CHARS_MAX, isHostLabel } from '../../../../runtime/host-name.ts'

/** A domain as a user requests it. An omitted service or port is inferred from the Compose files. */
export interface DomainSpec {
  /** The domain name, in lower case and ASCII (Punycode). */
  readonly name: string
  readonly service?: string
  readonly port?: number
}

const ONLY_LETTERS = 'a host name has only letters, digits, hyphens and dots'

/** Parses a domain: `NAME`, `NAME=SERVICE`, `NAME=PORT` or `NAME=SERVICE:PORT`; NAME may be a URL. Returns advice as a string if invalid. */
export function parseDomain(text: string): DomainSpec | string {
  const [written = '', ...rest] = text.trim().split('=')
  const bare = written.replace(/^https?:\/\//i, '').replace(/\.?\/?$/, '')
  if (/[/?#]/.test(bare)) return 'leave out the path; routing by path needs Traefik labels'
  if (bare.includes('*')) return 'name each host; a wildcard needs Traefik labels'
  if (bare.includes(',')) return 'repeat the option for each name'
  if (isIP(bare.replace(/^\[|\]$/g, '')) !== 0) return 'write a host name, not an address'
  if (/:\d+$/.test(bare)) return 'write the port of the container as in app.example.com=web:8080'
  if (bare.includes('_')) return 'a host name cannot have an underscore; write a hyphen instead'
  // ASCII punctuation is refused first: `domainToASCII` parses a URL, so it would decode a percent sign and cut the name at a backslash.
  if (/[^\P{ASCII}\w.-]/u.test(bare)) return ONLY_LETTERS
  // `domainToASCII` would encode quotes and dashes, which no registrar allows. Middle dots and other scripts' dots pass: languages need them.
  const [sign] = /(?![\p{ASCII}·・׳״。．｡])[\p{P}\p{Z}\p{Sk}\p{Sm}]/u.exec(bare) ?? []
  if (sign !== undefined) return lookalikeIn(sign) ?? ONLY_LETTERS
  const name = domainToASCII(bare)
  const labels = name.split('.')
  if (labels.some((label) => /^-|-$/.test(label)))
    return 'no part of a host name may begin or end with a hyphen'
  if (name.length > HOST_NAME_CHARS_MAX || labels.some((label) => label.length > 63))
    return `a host name has at most ${HOST_NAME_CHARS_MAX} characters, and 63 between two dots`
  if (labels.length < 2 || !labels.every(isHostLabel) || isIP(name) !== 0)
    return 'write a full host name, such as app.example.com'
  if (rest.length === 0) return { name }
  const [, service, digits] =
    /^([\w.-]{1,100})?(?::(\d+))?$/.exec(rest.join('=').replace(/^\d+$/, ':$&')) ?? []
  const port = Number(digits ?? 1)
  if ((service ?? digits) === undefined || port < 1 || port > 65_535)
    return 'write NAME=SERVICE:PORT, with a port from 1 to 65535'
  return { name, ...(service && { service }), ...(digits && { port }) }
}
