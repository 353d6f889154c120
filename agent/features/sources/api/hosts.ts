import { isLike } from '../../../../consensus/records/json.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { MeshError } from '../../../../discovery/mesh/errors.ts'
import { upgradeHostReport } from '../../../../providers/sources/old-records.ts'
import { type HostReport, SOURCE_NAME } from '../../../../providers/sources/source.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { compareText } from '../../../../runtime/text.ts'
import { LEVEL, levelOf } from '../../../cluster/levels/table.ts'
import type { Host } from '../../../contract/host.ts'
import { expectedMembers } from '../../../security/access/announcement.ts'
import { SOURCES_MAX } from './requests.ts'

/** What a host has of the sources that it was asked about, by name, or why it has not told. */
export interface HostAnswer {
  readonly node: string
  readonly reports: ReadonlyMap<string, HostReport> | 'down' | 'silent' | 'older' | 'off'
}

const REPORT = 'files'
const TIMEOUT_MS = 1500

/**
 * Lets this host tell the others what it has, and answers the function that asks them all.
 * @param reportOf null if this host keeps no copies
 */
export function hostReports(
  { reports, membership, client, peerNames }: Pick<Host, 'reports' | 'membership' | 'client' | 'peerNames'>,
  reportOf: ((name: string) => HostReport) | null,
): (names: readonly string[], signal: AbortSignal) => Promise<readonly HostAnswer[]> {
  reports.offer(REPORT, (question) => reportOf && namesIn(question).map(reportOf))
  return async (names, signal) => {
    if (names.length === 0) return []
    const status = client.status()
    const members = expectedMembers(membership, status)
    // A host that has started alone has met nobody, and only its Raft group tells whom it lacks.
    const unmet = status.peers.filter(({ id }) => !members.some((member) => member.id === id))
    const { answers, missing } = await reports.askAll(members.filter(isUp), {
      name: REPORT,
      question: () => names,
      read: (answer) => (answer === null ? ('off' as const) : reportsIn(answer, names)),
      timeoutMs: TIMEOUT_MS,
      signal,
    })
    const absence = (member: Member): HostAnswer['reports'] => {
      if (!isUp(member)) return 'down'
      const error = missing.get(member)
      // Only a node that does not know the question refuses it.
      const isRefused = error instanceof MeshError && error.code === 'MSH_REMOTE'
      return isRefused || levelOf(member) < LEVEL.features ? 'older' : 'silent'
    }
    const all: HostAnswer[] = [
      ...members.map((member) => ({ node: member.name, reports: answers.get(member) ?? absence(member) })),
      ...unmet.map(({ id }) => ({ node: peerNames.get(id)?.name ?? id, reports: 'down' as const })),
    ]
    return all.sort((a, b) => compareText(a.node, b.node))
  }
}

function isUp({ status }: Member): boolean {
  return status === 'alive' || status === 'suspect'
}

function namesIn(question: unknown): readonly string[] {
  const isName = (name: unknown): boolean => typeof name === 'string' && SOURCE_NAME.test(name)
  // A restore may bring more sources than one can add.
  if (Array.isArray(question) && question.length <= 10 * SOURCES_MAX && question.every(isName))
    return question
  throw new Error('the question is no list of sources')
}

function reportsIn(answer: unknown, names: readonly string[]): ReadonlyMap<string, HostReport> {
  if (!Array.isArray(answer) || answer.length !== names.length || !answer.every(isReport))
    throw new Error('the answer is no list of reports')
  return new Map(answer.map((report, i) => [names[i] ?? '', upgradeHostReport(report)]))
}

function isReport(value: unknown): value is HostReport {
  const isText = (text: unknown): boolean => text === null || typeof text === 'string'
  const isTarget = (target: unknown): boolean => {
    const { folder, revision, error, drift } = fieldsOf(target)
    const hasDrift = drift === null || isLike({ count: 0, paths: [''] }, drift)
    return typeof folder === 'string' && isText(revision) && isText(error) && hasDrift
  }
  const { revision, error, progress, targets } = fieldsOf(value)
  const hasProgress = progress === null || isLike({ bytes: 0, bytesInAll: 0 }, progress)
  return isText(revision) && isText(error) && hasProgress && Array.isArray(targets) && targets.every(isTarget)
}
