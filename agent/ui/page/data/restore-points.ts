import { type PoolSnapshot, snapshotsIn } from '../../../../providers/projects/model/snapshots.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { SNAPSHOT_KINDS } from '../../../features/projects/cli/words.ts'
import type { ProjectDetail } from '../../../features/projects/contract/answers.ts'
import type { BackupList } from '../../../features/projects/contract/backups.ts'
import type { PoolSnapshotList } from '../../../features/projects/contract/standby.ts'
import { joined, listed } from './words.ts'

/** How long a list of backups or of their files may take. The agent may wait a minute for a target. */
export const LIST_MS_MAX = 120_000

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const AGES: readonly (readonly [ms: number, label: string])[] = [
  [10 * MINUTE_MS, '10 min'],
  [HOUR_MS, '1 h'],
  [DAY_MS, '1 day'],
  [30 * DAY_MS, '30 days'],
  [365 * DAY_MS, '1 year'],
]

/** A backup or a snapshot, as the time line shows it. */
export interface RestorePoint {
  /** Tells it from all others of the project. */
  readonly key: string
  readonly id: string
  readonly kind: 'backup' | 'snapshot'
  readonly atMs: number
  /** What `projects restore` is given for it: `PROJECT` or `PROJECT/SERVICE`. */
  readonly address: string
  /** The services whose data it may hold. */
  readonly services: readonly string[]
  /** The host whose data it holds, if each copy has its own. */
  readonly copy: string | undefined
  readonly title: string
  readonly details: string
  /** It holds writes that a takeover or restore has left behind. */
  readonly isUnsent?: boolean
}

/** Returns the backups of a project, and the snapshots of its groups by their names in routes. The newest comes first. */
export function restorePoints(
  project: ProjectDetail,
  backups: BackupList['backups'],
  pools: ReadonlyMap<string, PoolSnapshotList>,
): RestorePoint[] {
  const { name } = project.summary
  const groupOf = (record: string | undefined) =>
    project.groups?.find(({ summary }) => summary.name === record)
  const servicesOf = (record: string | undefined): string[] => {
    const { data, services } = groupOf(record) ?? project
    const withData = data.flatMap((item) => (item.scope === 'local' ? item.services : []))
    return withData.length > 0 ? [...new Set(withData)] : services.map((each) => each.name)
  }
  const ofBackups = backups.map(
    ({ id, at, version, copy, group, bytes, places }): RestorePoint => ({
      ...{ key: joined([id, group, copy], ' '), id, kind: 'backup', atMs: Date.parse(at), address: name },
      services: servicesOf(group),
      copy: copy || undefined,
      title: joined([`backup ${id}`, groupOf(group)?.label ?? group, copy && `data of ${copy}`]),
      details: joined([
        `Version ${version}`,
        sizeText(bytes),
        `on ${listed(places.map(({ address }) => address))}`,
      ]),
    }),
  )
  const ofPools = [...pools].flatMap(([record, { snapshots }]) =>
    snapshots.map(
      ({ id, at, kind, version, places }): RestorePoint => ({
        ...{ key: `${id} ${record}`, id, kind: 'snapshot', atMs: Date.parse(at) },
        address: joined([name, groupOf(record)?.label], '/'),
        services: servicesOf(record),
        copy: undefined,
        title: joined([`snapshot, ${SNAPSHOT_KINDS[kind]}`, groupOf(record)?.label]),
        details: joined([
          `Version ${version}`,
          id,
          `on ${listed(places.map(({ node }) => node))}`,
          kind === 'unsent' && 'its data may end long before its date',
        ]),
        isUnsent: kind === 'unsent',
      }),
    ),
  )
  return [...ofBackups, ...ofPools].sort((a, b) => b.atMs - a.atMs)
}

/**
 * Leaves out the periodic snapshots that may be gone within seconds, since only the last one of each minute is kept.
 * @param readAtMs when the agent was asked
 */
export function lastingSnapshots(list: PoolSnapshotList, readAtMs: number): PoolSnapshotList {
  const sent = snapshotsIn(list.snapshots.map(({ id }) => id)).filter(({ kind }) => kind !== 'unsent')
  const minuteOf = (atMs: number): number => Math.floor(atMs / MINUTE_MS)
  // The clock of the browser may be wrong, so it decides only about the newest snapshot.
  const isPassing = ({ kind, epoch, atMs }: PoolSnapshot, next: PoolSnapshot | undefined): boolean =>
    kind === 'copy' &&
    (next
      ? next.epoch === epoch && minuteOf(next.atMs) === minuteOf(atMs)
      : minuteOf(atMs) === minuteOf(readAtMs))
  const passing = new Set(sent.filter((each, at) => isPassing(each, sent[at + 1])).map(({ name }) => name))
  return { ...list, snapshots: list.snapshots.filter(({ id }) => !passing.has(id)) }
}

/** Places ages on a line from 0 for the oldest to 1 for now. It is logarithmic, because backups and snapshots thin out with their age. */
export function ageScale(oldestMs: number): {
  readonly ticks: readonly (readonly [at: number, label: string])[]
  place(ageMs: number): number
} {
  const length = (ageMs: number): number => Math.log1p(Math.max(0, ageMs) / MINUTE_MS)
  const spanMs = Math.max(oldestMs, 10 * MINUTE_MS)
  const place = (ageMs: number): number => 1 - length(ageMs) / length(spanMs)
  const ticks = AGES.filter(([ms]) => ms <= spanMs).map(([ms, label]) => [place(ms), label] as const)
  // On a phone, the labels of two ticks need a sixth of the line.
  const apart = ticks.filter(([at], i) => (ticks[i - 1]?.[0] ?? 1) - at >= 1 / 6)
  return { ticks: [...apart, [1, 'now']], place }
}
