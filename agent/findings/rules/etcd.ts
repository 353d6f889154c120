import type { EtcdStatus } from '../../../consensus/client.ts'
import { explained, type Finding, finding, ok } from '../finding.ts'

const FILLING_SHARE = 0.75

/** What is wrong with single endpoints of etcd. `readiness.ts` has what keeps the node from being ready. */
export function etcdFindings(node: string, etcd: EtcdStatus | undefined): readonly Finding[] {
  return (etcd?.endpoints ?? []).flatMap(({ url: subject, problem, bytes, bytesMax, isQuotaAssumed }) => {
    if (problem !== null)
      return finding('etcd-member-silent', { node, subject, ...explained(subject, problem) })
    if (bytesMax === 0 || bytes < FILLING_SHARE * bytesMax) return []
    // A store beyond the assumed quota has a larger one.
    if (isQuotaAssumed && bytes > bytesMax) return []
    const doubt = isQuotaAssumed ? ', if it has the default quota; its /metrics did not tell' : ''
    const seen = `${subject} stores ${Math.round(bytes / 2 ** 20)} of ${Math.round(bytesMax / 2 ** 20)} MiB${doubt}`
    return finding('etcd-filling', { node, subject, seen })
  })
}

/** The line of `doctor` for a cluster on etcd. */
export function etcdSummaries(etcd: EtcdStatus | undefined): readonly ReturnType<typeof ok>[] {
  if (etcd === undefined || etcd.problem !== null) return []
  const versions = [...new Set(etcd.endpoints.flatMap(({ version }) => version || []))].join(', ')
  const note = etcd.endpoints.some(({ isOld }) => isOld) ? ', which only etcd.allow_old_version permits' : ''
  return [ok('etcd', `the consensus backend is etcd ${versions}${note}`)]
}
