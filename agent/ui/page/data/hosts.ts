import { describeLease } from '../../../cluster/lease-eligibility/duties.ts'
import type { Overview, OverviewHost, Trouble } from '../../model.ts'
import { findingStanding } from './services.ts'
import { joined, listed, type StatusLabel, worstFirst } from './words.ts'

/** A host with what the lists say about it. */
export interface HostRow extends OverviewHost, StatusLabel {
  /** Such as "leads, writes DNS". */
  readonly duties: string
  /** Who does not hear it; empty if all do. */
  readonly doubts: string
  readonly finding: Trouble | undefined
}

const ROLES: Readonly<Record<string, string>> = { leader: 'leads', voter: 'votes' }
const STATUSES: Readonly<Record<string, StatusLabel>> = {
  failed: { tone: 'bad', word: 'failed' },
  suspect: { tone: 'warn', word: 'suspected' },
  unknown: { tone: 'warn', word: 'unknown' },
  left: { tone: 'off', word: 'left' },
}

/** All hosts, failures first. */
export function judgeHosts({
  hosts,
  leases,
  findings,
  raft,
}: Pick<Overview, 'raft' | 'hosts' | 'leases' | 'findings'>): readonly HostRow[] {
  const witnesses = hosts.filter(({ misses }) => misses !== null)
  // Without a leader nobody can renew a lease, so its last holder has stopped its work.
  const inForce = raft.leader === null ? [] : leases
  const rows = hosts.map((host) => {
    // The trouble of a project has its own row, and must not make a living host look like a failed one.
    const finding = findings?.find(
      ({ node, service, project }) => node === host.name && service === null && project === undefined,
    )
    const doubts = doubtsAbout(host, witnesses)
    const held = inForce
      .filter(({ holder, idle }) => holder === host.name && idle !== true)
      .map((lease) => describeLease(lease).duty)
    const duties =
      host.status === 'alive'
        ? joined([ROLES[host.role], ...held], ', ')
        : host.status === 'declared'
          ? 'external, has no agent'
          : ''
    return { ...host, ...standingOf(host, doubts, finding), finding, doubts, duties }
  })
  return rows.sort(worstFirst)
}

function standingOf(host: OverviewHost, doubts: string, finding: Trouble | undefined): StatusLabel {
  const gone = STATUSES[host.status]
  if (gone !== undefined) return gone
  if (finding?.severity === 'fail') return findingStanding(finding)
  if (host.maintenance !== null) return { tone: 'off', word: 'maintenance' }
  if (host.cordoned) return { tone: 'off', word: host.draining ? 'drained' : 'cordoned' }
  if (doubts !== '') return { tone: 'warn', word: 'suspected' }
  return finding === undefined ? { tone: 'good', word: 'healthy' } : findingStanding(finding)
}

function doubtsAbout({ id }: OverviewHost, witnesses: readonly OverviewHost[]): string {
  const others = witnesses.filter((each) => each.id !== id)
  const { deaf, hearing } = Object.groupBy(others, ({ misses }) =>
    misses?.includes(id) ? 'deaf' : 'hearing',
  )
  const who = (hosts: readonly OverviewHost[]): string =>
    `${listed(hosts.map(({ name }) => name))} ${hosts.length === 1 ? 'does' : 'do'}`
  return deaf === undefined ? '' : joined([`${who(deaf)} not hear it`, hearing && who(hearing)], '; ')
}
