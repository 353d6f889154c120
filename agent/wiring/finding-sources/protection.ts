import { systemClock } from '../../../runtime/clock.ts'
import type { Config } from '../../config/types.ts'
import { ok } from '../../findings/finding.ts'
import { auditFindings, certificateFindings } from '../../findings/rules/protection.ts'
import type { FindingSource } from '../../findings/source.ts'
import type { AuditLog } from '../../security/audit/audit-log.ts'
import type { Https } from '../../security/tls/https.ts'

/** The certificate and the audit log. */
export function protectionSource({ node, audit }: Config, https: Https, auditLog: AuditLog): FindingSource {
  return {
    find: () => [
      ...certificateFindings(node.name, https.report(), systemClock.wall()),
      ...auditFindings(node.name, audit, auditLog.problem()),
    ],
    summaries() {
      const { certificate } = https.report()
      return certificate === null ? [] : [ok('tls', `the certificate is valid until ${certificate.notAfter}`)]
    },
  }
}
