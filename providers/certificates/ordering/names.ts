import { isIP } from 'node:net'
import { HOST_NAME_CHARS_MAX, isHostLabel } from '../../../runtime/host-name.ts'
import { isWithin as isInDomain } from '../../public-dns/writing/records.ts'

/** Reserved for tests and private networks, or common there and in no public root zone. */
const PRIVATE = /\.(arpa|corp|example|home|internal|invalid|lan|local|localdomain|localhost|test)$/
const PUBLIC_CA = /(^|\.)(letsencrypt\.org|pki\.goog|zerossl\.com)$/

/** The name without its `*.`. */
export function baseOf(name: string): string {
  return name.replace(/^\*\./, '')
}

/** Whether a name or wildcard is one of these domains, or lies below one. */
export function isWithin(name: string, domains: readonly string[]): boolean {
  return domains.some((domain) => isInDomain(name, domain))
}

/** Why it is of no use to ask the CA with this directory for a name in lower case; null if it may be. */
export function whyUnorderable(name: string, directory: string): string | null {
  const labels = baseOf(name).split('.')
  if (isIP(name) !== 0) return 'it is an IP address'
  if (name.length > HOST_NAME_CHARS_MAX) return `it has more than ${HOST_NAME_CHARS_MAX} characters`
  if (!labels.every(isHostLabel))
    return 'a host name has only letters, digits and inner dashes between its dots, and perhaps `*.` in front'
  if (labels.length < 2) return 'it has no domain'
  if (/^\d+$/.test(labels.at(-1) ?? '')) return 'it ends in a number'
  if (PRIVATE.test(name) && PUBLIC_CA.test(new URL(directory).hostname))
    return `a public CA issues nothing below .${labels.at(-1)}`
  return null
}
