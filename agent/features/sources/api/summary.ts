import {
  type FetchReport,
  type HostReport,
  type Source,
  short,
} from '../../../../providers/sources/source.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { counted } from '../../../../runtime/words.ts'
import type { HostState, SourceSummary } from './answers.ts'
import type { HostAnswer } from './hosts.ts'
import { shownUrl, withoutQuery } from './origin.ts'

const ABSENT = {
  down: 'is down',
  silent: 'does not answer',
  older: 'runs a release without sources',
  off: 'keeps no copies',
} as const
const NOTHING: HostReport = { revision: null, progress: null, error: null, targets: [] }

/** A source as callers see it. */
export function summaryOf(
  source: Source,
  report: FetchReport | undefined,
  answers: readonly HostAnswer[],
  usedBy: readonly string[],
  mayBeStale: boolean,
): SourceSummary {
  const { name, origin, everyMs, fetched } = source
  const revision = source.revisions.at(-1) ?? null
  const hosts = answers.map((answer) => hostStateOf(source, answer))
  return {
    name,
    origin: origin && { ...origin, url: shownUrl(origin.url) },
    everyMs,
    revision,
    fetch: fetchOf(source, report),
    isRolledBack: revision?.cause === 'rollback' && fetched !== null && fetched.id !== revision.id,
    hosts,
    text: textOf(source, hosts) + (mayBeStale ? ', but no leader confirms that' : ''),
    usedBy: [...usedBy],
  }
}

function textOf(source: Source, hosts: readonly HostState[]): string {
  const id = source.revisions.at(-1)?.id
  if (id === undefined) return 'no revision yet'
  if (hosts.length === 0) return `on ${short(id)}`
  if (isLost(source, hosts)) return `no host has ${short(id)}: ${lostRemedy(source)}`
  const on = hosts.filter(
    ({ state, targets }) =>
      ['current', 'drifted', 'stopped'].includes(state) && targets.every(({ revision }) => revision === id),
  ).length
  const all = counted(hosts.filter(({ state }) => state !== 'off').length, 'host')
  return `${on} of ${all} on ${short(id)}`
}

/** Whether hosts have failed to copy the current revision, and none that answers has it. */
export function isLost({ revisions }: Source, hosts: readonly HostState[]): boolean {
  const id = revisions.at(-1)?.id
  return (
    id !== undefined &&
    hosts.some(({ error }) => error !== null) &&
    !hosts.some(({ revision }) => revision === id)
  )
}

/** What brings the files of a source back that no host has. */
export function lostRemedy({ origin, revisions, fetched }: Source): string {
  if (origin === null) return 'push again'
  return revisions.at(-1)?.id === fetched?.id
    ? 'the origin is fetched again'
    : 'roll back to another revision'
}

/** How the fetches of a source go; null for a pushed one. */
export function fetchOf(
  { origin, request, fetched }: Source,
  report: FetchReport | undefined,
): SourceSummary['fetch'] {
  if (origin === null) return null
  // A cluster snapshot has no reports, and a source that it brings back waits for nothing.
  if (report === undefined) return { isPending: fetched === null, error: null, node: null, since: null }
  // It is read on any host, and was written on the one that fetches.
  const error =
    report.error &&
    withoutQuery(report.error, origin.url).replace(/\bthis host\b(?! key)/g, () => report.node)
  return { isPending: report.request !== request, error, node: report.node, since: report.since }
}

/** How far one host is with the current revision. */
export function hostStateOf({ name, revisions }: Source, { node, reports }: HostAnswer): HostState {
  if (typeof reports === 'string')
    return { node, state: reports, text: ABSENT[reports], ...NOTHING, targets: [] }
  const report = reports.get(name) ?? NOTHING
  const { revision, progress, error, targets } = report
  const [state, text] = judged(report, revisions.at(-1)?.id)
  return { node, state, text, revision, progress, error, targets: [...targets] }
}

function judged(
  { revision, progress, error, isNowhere, targets }: HostReport,
  wanted: string | undefined,
): readonly [HostState['state'], string] {
  const on = (id: string | null): string => (id === null ? 'has no files' : `is on ${short(id)}`)
  if (revision !== wanted) {
    // A host keeps the error of its last try while it copies. That the files are nowhere is then no longer true.
    const isOutdated = Boolean(progress?.bytes) && isNowhere
    if (error !== null && !isOutdated) return ['failed', `${on(revision)}: ${error}`]
    const copied = progress && `, has copied ${sizeText(progress.bytes)} of ${sizeText(progress.bytesInAll)}`
    return ['behind', `${on(revision)}${copied ?? ''}`]
  }
  const failed = targets.find((target) => target.error !== null)
  if (failed) return ['failed', `"${failed.folder}" ${on(failed.revision)}: ${failed.error}`]
  const late = targets.find((target) => target.revision !== wanted && target.sync !== 'stopped')
  if (late) return ['behind', `has ${short(wanted)}, but "${late.folder}" ${on(late.revision)}`]
  const stopped = targets.find(({ sync }) => sync === 'stopped')
  if (stopped)
    return [
      'stopped',
      `has ${short(wanted)}, but the sync of "${stopped.folder}" was stopped, and it ${on(stopped.revision)}`,
    ]
  const drifted = targets.find(({ drift }) => drift !== null && drift.count > 0)
  if (drifted === undefined) return ['current', on(wanted)]
  const files = counted(drifted.drift?.count ?? 0, 'file')
  return ['drifted', `${on(wanted)}, with ${files} changed by hand in "${drifted.folder}"`]
}
