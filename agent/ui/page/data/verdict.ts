import type { Overview, Trouble } from '../../model.ts'
import type { HostRow } from './hosts.ts'
import { isUsable, type ServiceRow, shownName } from './services.ts'
import { counted, joined, listed, needsLook } from './words.ts'

const HEADLINE_CHARS_MAX = 100
const LEADERLESS = /^no-(quorum|leader)$/

/** The answer to "is all well?". */
interface ClusterVerdict {
  readonly headline: string
  readonly detail?: string
  /** Commands stand between backticks. */
  readonly remedy?: string
  /** The finding that the headline is about. */
  readonly finding?: Trouble
  /** Why there is no leader, unless the finding in the headline is about that. */
  readonly raftProblem?: string | undefined
  /** The findings that neither the headline nor the row of a service is about. */
  readonly others: readonly Trouble[]
}

/** Chooses the one thing to say first. @param projects how many there are, if the screen is about them and not about services */
export function verdictOf(
  { findings, outages, raft }: Pick<Overview, 'findings' | 'outages' | 'raft'>,
  hosts: readonly HostRow[],
  services: readonly ServiceRow[],
  projects?: number,
): ClusterVerdict {
  const [first, ...rest] = (findings ?? []).toSorted((a, b) => weight(b) - weight(a))
  const explained = new Set(services.filter(needsLook).map(({ name }) => name))
  const others = rest.filter(({ service }) => service === null || !explained.has(service))
  const raftProblem =
    (raft.leader === null && !LEADERLESS.test(first?.code ?? '') && raft.problem) || undefined
  const [outage] = outages ?? []
  // A failure has a remedy, and the rows below name what is down with it. A mere warning must not displace an outage.
  if (outage !== undefined && first?.severity !== 'fail')
    return {
      headline: `${outage.headline}.`,
      remedy: `${outage.detail ?? outage.cause}.`,
      raftProblem,
      others: first === undefined ? others : [first, ...others],
    }
  if (first !== undefined) {
    const [headline, detail] = wordsFor(first, hosts, services, outages ?? [])
    return {
      headline,
      detail: joined([detail, first.toldBy && `Seen by ${first.toldBy}.`], ' '),
      remedy: first.remedy,
      finding: first,
      raftProblem,
      others,
    }
  }
  // A finding is told only when it has lasted. Until then the headline must not contradict the rows below it.
  if (raft.leader === null) return { headline: 'The cluster has no leader.', raftProblem, others }
  const ill = [...hosts, ...services].filter(needsLook).map(shownName)
  if (ill.length > 0)
    return { headline: `${listed(ill)} ${ill.length === 1 ? 'needs' : 'need'} a look.`, others }
  if (findings === null || outages === null) return { headline: 'Asking the hosts…', others }
  const present = hosts.filter(({ status }) => status !== 'left')
  const out = [...present, ...services].filter(({ tone }) => tone === 'off').map(shownName)
  const census =
    projects === undefined
      ? `${counted(present.length, 'host')} and ${counted(services.length, 'service')}. ${raft.leader} leads.`
      : `${counted(projects, 'project')} and ${counted(present.length, 'host')}.`
  return {
    headline: 'All is well.',
    detail: joined([census, out.length > 0 && `Taken out on purpose: ${listed(out)}.`], ' '),
    others,
  }
}

/** Failures before warnings. Within each, a missing leader comes first, then a project that waits for a takeover, and then a missing host. */
function weight({ severity, code, service, fixes = [] }: Trouble): number {
  const ranks = [
    service === null,
    /^host-(failed|suspect)$/.test(code),
    // The remedy for a dead host is to forget it, which does not bring its project back.
    fixes.some(({ command }) => command?.[1] === 'projects' && command[2] === 'takeover'),
    LEADERLESS.test(code),
  ]
  return (severity === 'fail' ? ranks.length + 1 : 0) + ranks.lastIndexOf(true)
}

function wordsFor(
  { code, node, service, project, seen, summary = seen, detail }: Trouble,
  hosts: readonly HostRow[],
  services: readonly ServiceRow[],
  outages: NonNullable<Overview['outages']>,
): readonly [headline: string, detail: string] {
  const row = services.find(({ name }) => name === service)
  const subject = row === undefined ? service : shownName(row)
  if (code === 'no-quorum') return ['The cluster has no leader: too few voters answer.', `${seen}.`]
  if (code === 'host-failed')
    return [joined([`${node} does not answer.`, fateOfServices(node, services)], '\n'), '']
  if ((code === 'route-label' || code === 'container-label') && node !== null)
    return [
      `A label of ${subject ?? 'a container'} on ${node} has a mistake.`,
      service === null ? seen : (detail ?? seen),
    ]
  if (summary.length <= HEADLINE_CHARS_MAX) return [asHeadline(summary, hosts), detail ?? '']
  const outage = outages.find(({ applications }) => applications.some(({ name }) => name === project))
  return [`${outage?.headline ?? `${subject ?? project ?? node ?? 'The cluster'} needs a look`}.`, seen]
}

/** Typography only: a capital letter unless a name comes first, and a full stop. */
function asHeadline(text: string, hosts: readonly HostRow[]): string {
  const [word = ''] = text.split(/,? /)
  const isName = !/^[a-z]+$/.test(word) || hosts.some(({ name }) => name === word)
  return `${isName ? text : text.charAt(0).toUpperCase() + text.slice(1)}.`
}

function fateOfServices(host: string | null, services: readonly ServiceRow[]): string {
  const ran = services.filter(({ copies }) => copies.some(({ node }) => node === host))
  const down = ran.filter(({ copies }) => !copies.some(isUsable)).map(shownName)
  if (down.length > 0) return `${listed(down)} ${down.length === 1 ? 'is' : 'are'} down with it.`
  const heirs = ran.flatMap(({ copies }) => copies.filter(isUsable).map(({ node }) => node))
  return ran.length === 0 ? '' : `Everything it ran is served by ${listed(heirs)}.`
}
