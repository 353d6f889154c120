import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { systemClock } from '../../runtime/clock.ts'
import type { Config } from '../config/types.ts'
import { auditFindings, certificateFindings } from '../findings/rules/protection.ts'
import type { FindingSource } from '../findings/source.ts'
import { AuditLog } from '../security/audit/audit-log.ts'
import { ClusterAudit } from '../security/audit/cluster-audit.ts'
import { RequestLimits } from '../security/limits/request-limits.ts'
import { Https } from '../security/tls/https.ts'
import type { ConsensusParts } from './consensus.ts'
import type { Facts } from './facts.ts'

/** What protects the HTTP API beside access control. */
export interface Protection {
  readonly https: Https
  readonly auditLog: AuditLog
  readonly audit: ClusterAudit
  readonly requestLimits: RequestLimits
}

/** Builds HTTPS, the audit log and the limits. */
export function composeProtection(
  config: Config,
  { ring, reports, membership }: Facts,
  { consensus: { client } }: ConsensusParts,
  { logger, metrics }: { readonly logger: (part: string) => Logger; readonly metrics: Registry },
): Protection {
  const shared = { now: systemClock.now, wall: systemClock.wall, metrics }
  const auditLog = new AuditLog(
    { ...config.audit, node: config.node.name },
    { ...shared, stdout: process.stdout, log: logger('audit') },
  )
  return {
    https: new Https(config, { ...shared, client, ring, log: logger('tls') }),
    auditLog,
    audit: new ClusterAudit({ auditLog, reports, membership }),
    requestLimits: new RequestLimits(config.limits, shared),
  }
}

/** The findings about them. */
export function protectionFindings({ node, audit }: Config, { https, auditLog }: Protection): FindingSource {
  return {
    find: () => [
      ...certificateFindings(node.name, https.report(), systemClock.wall()),
      ...auditFindings(node.name, audit, auditLog.problem()),
    ],
    summaries() {
      const { certificate } = https.report()
      return certificate === null
        ? []
        : [{ check: 'tls', status: 'ok', message: `the certificate is valid until ${certificate.notAfter}` }]
    },
  }
}
