import { systemClock } from '../../../runtime/clock.ts'
import type { Config } from '../../config/types.ts'
import type { FeatureViews } from '../../contract/views.ts'
import { ok } from '../../findings/finding.ts'
import { auditFindings, certificateFindings, lockedFindings } from '../../findings/rules/protection.ts'
import type { FindingSource } from '../../findings/source.ts'
import type { AuditLog } from '../../security/audit/audit-log.ts'
import type { SealedMap } from '../../security/secrets/sealed-map.ts'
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

/** The sealed values that this node cannot decrypt. */
export function lockedSource({ node }: Config, secrets: SealedMap, views: FeatureViews): FindingSource {
  return {
    find() {
      if (secrets.locked.size === 0) return []
      // No command deletes a single old version, so these would keep the finding up after the projects were deployed again.
      const history = views.sealedHistory?.() ?? new Set<string>()
      return lockedFindings(
        node.name,
        [...secrets.locked].filter((name) => !history.has(name)),
      )
    },
  }
}
