/* Adds the fields that releases up to 0.7.0 have stated only in a sentence. It is applied where a report arrives from another process. */

import type { HostReport, TargetReport } from './source.ts'

/** Completes what another host says about its copy of a source. */
export function upgradeHostReport(report: HostReport): HostReport {
  const isNowhere = report.error?.startsWith('no host that answers has')
  return { ...(isNowhere && { isNowhere }), ...report, targets: report.targets.map(upgradeTargetReport) }
}

/** Completes what `files sync` says about its folder. */
export function upgradeTargetReport(report: TargetReport): TargetReport {
  const isOfCommand = /^for \S+ the command /.test(report.error ?? '')
  return { ...(isOfCommand && { isOfCommand }), ...report }
}
