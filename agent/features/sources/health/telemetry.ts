import type { SourceRecords } from '../../../../providers/sources/records.ts'
import { type Source, short } from '../../../../providers/sources/source.ts'
import { MetricGroup, type Series } from '../../../../runtime/metrics.ts'
import type { Host } from '../../../contract/host.ts'
import type { OwnReports } from './findings.ts'

const UNNAMED = 'With access control the label is empty, and the value is the sum.'
const CAUSES = { fetch: 'fetched', push: 'pushed', rollback: 'rolled back' } as const

/** Publishes how the sources are doing, and what this host has of them. @param own null if it keeps no copies */
export function setUpMetrics(
  host: Pick<Host, 'metrics' | 'isAccessOff'>,
  { sources, fetches }: SourceRecords,
  own: OwnReports | null,
): void {
  const group = new MetricGroup(host.metrics, 'constellation_')
  const gauge = (name: string, help: string, valueIn: (source: Source) => number | boolean | null): void =>
    void group.readGauges(name, `${help} ${UNNAMED}`, ['source'], () =>
      [...sources.values.values()].flatMap((source): Series[] => {
        const value = valueIn(source)
        return value === null ? [] : [[host.isAccessOff() ? source.name : '', Number(value)]]
      }),
    )
  const currentOf = ({ revisions }: Source) => revisions.at(-1)
  gauge(
    'source_bytes',
    'Size of the files of the current revision.',
    (source) => currentOf(source)?.bytes ?? 0,
  )
  gauge('source_fetch_failing', '1 if the last fetch has failed.', ({ name, origin }) =>
    origin === null ? null : Boolean(fetches.values.get(name)?.error),
  )
  gauge(
    'source_copy_behind',
    '1 if this host lacks the current revision.',
    (source) => own && own.of(source.name).revision !== (currentOf(source)?.id ?? null),
  )
  gauge(
    'source_folders_behind',
    'Folders of this host that have failed, or lack the current revision.',
    (source) => {
      const wanted = currentOf(source)?.id ?? null
      return (
        own?.of(source.name).targets.filter(({ revision, error }) => error !== null || revision !== wanted)
          .length ?? null
      )
    },
  )
  gauge(
    'source_files_drifted',
    'Files that were changed by hand in the folders of this host.',
    ({ name }) => own?.of(name).targets.reduce((sum, { drift }) => sum + (drift?.count ?? 0), 0) ?? null,
  )
}

/** Adds an event for each new revision and counts it. What a start, a replay of the log or a restore brings back is no news. */
export function announceRevisions(
  { events, metrics, clock }: Pick<Host, 'events' | 'metrics' | 'clock'>,
  records: SourceRecords,
): void {
  const counter = new MetricGroup(metrics, 'constellation_').counter(
    'source_revisions_total',
    'Revisions that have become current since this agent started: by fetch, push or rollback.',
    ['cause'],
  )
  for (const cause of Object.keys(CAUSES)) counter.inc({ cause }, 0)
  const startedMs = clock.wall()
  /** The revisions that each source has had, each as its id and time. */
  let known = new Map<string, ReadonlySet<string>>()
  records.onChange(() => {
    const before = known
    known = new Map()
    for (const { name, revisions } of records.sources.values.values()) {
      known.set(name, new Set(revisions.map(({ id, at }) => id + at)))
      for (const { id, at, commit, cause } of revisions) {
        if (before.get(name)?.has(id + at) || !(Date.parse(at) >= startedMs)) continue
        counter.inc({ cause })
        const text = `was ${CAUSES[cause]}, and is on ${short(id)}`
        events.add('source-changed', { source: name, revision: id, commit, cause, text })
      }
    }
  })
}
