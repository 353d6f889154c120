import type { RevokedHost } from '../../cluster/revocation/revoked-list.ts'
import type { AuditConfig } from '../../config/types.ts'
import { amountsOf } from '../../security/secrets/amounts.ts'
import { QUERY_TOKENS, TOKEN_SECRETS } from '../../security/secrets/names.ts'
import type { HttpsReport } from '../../security/tls/https.ts'
import { explained, type Finding, finding } from '../finding.ts'

const WARNING_MS = 14 * 24 * 3_600_000

/** What is wrong with the certificate of a node. `now` is in milliseconds since 1970. */
export function certificateFindings(
  node: string,
  { source, certificate, problem }: HttpsReport,
  now: number,
): readonly Finding[] {
  if (source === 'off') return []
  if (certificate === null)
    return [
      finding('certificate-missing', { node, ...explained(`${node} has no certificate`, `${problem}`) }),
    ]
  const found =
    problem === null ? [] : [finding('certificate-unreadable', { node, seen: `on ${node}, ${problem}` })]
  const { notBefore, notAfter } = certificate
  const [from, to] = [Date.parse(notBefore), Date.parse(notAfter)]
  if (now < from || now > to) {
    found.push(
      finding('certificate-invalid', {
        node,
        seen: `the certificate of ${node} is valid only from ${notBefore} to ${notAfter}`,
      }),
    )
  } else if (source === 'files' && to - now < Math.min(WARNING_MS, (to - from) / 4)) {
    found.push(
      finding('certificate-expiring', { node, seen: `the certificate of ${node} expires at ${notAfter}` }),
    )
  }
  return found
}

/** Reports the sealed values, given by their names, that a node cannot decrypt. Certificates and ACME keys have a finding of their own. */
export function lockedFindings(node: string, locked: readonly string[]): readonly Finding[] {
  const names = locked.filter((name) => !/^(certificate\/|acme-)/.test(name))
  if (names.length === 0) return []
  const areTokens = names.every((name) => name.startsWith(TOKEN_SECRETS) || name.startsWith(QUERY_TOKENS))
  const seen = `no cluster key of ${node} opens ${amountsOf(names)}`
  return [finding('secrets-locked', { node, seen, severity: areTokens ? 'warn' : 'fail' })]
}

/** What is wrong with the audit log of a node, which cannot be written because of `problem`. */
export function auditFindings(
  node: string,
  { file, whenFull }: AuditConfig,
  problem: string | null,
): readonly Finding[] {
  if (problem === null) return []
  const effect = whenFull === 'stop_writes' ? 'refuses writes' : 'takes writes without logging them'
  return [
    finding('audit-stopped', {
      node,
      ...explained(`${node} ${effect}, because ${file} cannot be written`, problem),
    }),
  ]
}

/** Reports each revoked host that still holds an installed cluster key, with which it could return under another identity. */
export function revocationFindings(revoked: readonly RevokedHost[]): readonly Finding[] {
  return revoked
    .filter(({ keys }) => keys.length > 0)
    .map(({ name, keys }) => {
      const seen = `${name} is revoked, but holds the cluster key ${keys.join(', ')}`
      return finding('revoked-holds-key', { node: null, subject: name, seen })
    })
}
