import { isIP } from 'node:net'
import { HOST_NAME_CHARS_MAX, isHostLabel } from '../../../runtime/host-name.ts'
import { isWithin as isInDomain } from '../../public-dns/writing/records.ts'

/** Top-level domains that are reserved for tests and private networks, or are commonly used there and are not public. */
const PRIVATE = /\.(arpa|corp|example|home|internal|invalid|lan|local|localdomain|localhost|test)$/
const PUBLIC_CA = /(^|\.)(letsencrypt\.org|pki\.goog|zerossl\.com)$/

/** Returns the name without a leading `*.`. */
export function baseOf(name: string): string {
  return name.replace(/^\*\./, '')
}

/** Whether a name or wildcard is one of these domains or a subdomain of one. */
export function isWithin(name: string, domains: readonly string[]): boolean {
  return domains.some((domain) => isInDomain(name, domain))
}

/** Returns why the CA at `directory` cannot issue a certificate for a lower-case name, or null if the name can be ordered. */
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
