import type { PublicDns } from '../../../providers/public-dns/keeper/public-dns.ts'
import type { Answers } from '../../../providers/public-dns/keeper/requests.ts'
import { listed } from '../../../runtime/words.ts'
import { explained, type Finding, ok, skipped } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'

/** Only the writer knows the state of the zones. */
export function zoneSource(node: string, zones: PublicDns): FindingSource {
  return {
    find: () => (zones.writer === node ? zoneFindings(zones.statuses()) : []),
    summaries: () => {
      const names = zones.statuses().map(({ zone }) => zone)
      if (names.length === 0) return [skipped('zones', 'no public zone is set')]
      return zones.writer === null ? [] : [ok('zones', `${zones.writer} keeps ${listed(names)}`)]
    },
  }
}

/** The public zones as their writer sees them. They belong to the cluster, so a finding keeps its id when the lease moves. */
export function zoneFindings(zones: readonly Answers['status'][]): readonly Finding[] {
  return zones.flatMap(({ zone, state, detail, problems }) => {
    const about = { node: null, subject: zone, ...explained(`zone ${zone}`, `${detail}`) }
    if (state === 'failing') return finding('zone-failing', about)
    const names = problems.map(({ name, message }) =>
      finding('zone-record', { node: null, subject: `${zone}:${name}`, ...explained(name, message) }),
    )
    return state === 'held' || state === 'unconfirmed' ? [finding('zone-waiting', about), ...names] : names
  })
}
