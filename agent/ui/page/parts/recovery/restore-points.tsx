import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ProjectDetail, ProjectList } from '../../../../features/projects/contract/answers.ts'
import type { BackupList } from '../../../../features/projects/contract/backups.ts'
import type { PoolSnapshotList } from '../../../../features/projects/contract/standby.ts'
import { type Api, url } from '../../data/api.ts'
import { type Question, useApp } from '../../data/app.ts'
import { useLoad } from '../../data/load.ts'
import { LIST_MS_MAX, lastingSnapshots, type RestorePoint, restorePoints } from '../../data/restore-points.ts'
import { useMay } from '../../data/rights.ts'
import { clock, counted, joined } from '../../data/words.ts'
import { usePlace } from '../../place.ts'
import { restoreQuestion } from '../../questions/procedures.ts'
import { Action, Field } from '../dialog.tsx'
import { Section } from '../layout.tsx'
import { Prose } from '../text.tsx'
import { PastFiles } from './past-files.tsx'
import { TimeLine } from './time-line.tsx'

const SNAPSHOTS_REST_MS = 15_000

type Props = { readonly project: ProjectDetail }

/** The backups and snapshots of a project on a time line. One of them can be browsed and restored. */
export function RestorePoints({ project }: Props): VNode | null {
  const { name } = project.summary
  const { points, problems, isReading, isKept } = usePoints(project)
  const [picked, pick] = useState<RestorePoint | null>(null)
  const [isBrowsing, setBrowsing] = useState(false)
  const mayRead = useMay('project:write')
  const { part } = usePlace()
  if (!isKept) return null
  const { backup: backups = [], snapshot: snapshots = [] } = Object.groupBy(points, ({ kind }) => kind)
  // What the user has chosen stays, also after it was pruned, so that no button silently comes to mean another one.
  const chosen =
    picked ??
    (part === 'snapshots' ? (snapshots.find(({ isUnsent }) => isUnsent) ?? snapshots[0]) : undefined) ??
    backups[0] ??
    points[0]
  const isGone = chosen !== undefined && !isReading && !points.some(({ key }) => key === chosen.key)
  const note = joined([
    backups.length > 0 && `● ${counted(backups.length, 'backup')}`,
    snapshots.length > 0 && `○ ${counted(snapshots.length, 'snapshot')}`,
  ])
  return (
    <>
      <Section title="Backups and snapshots" note={note}>
        {problems.map((text) => (
          <p key={text} class="empty bad">
            <Prose text={text} />
          </p>
        ))}
        {chosen !== undefined && (
          <>
            <TimeLine points={points} chosen={chosen} choose={pick} />
            <div class="restore-point">
              <Field label="Backup or snapshot">
                <select
                  value={chosen.key}
                  onChange={({ currentTarget }) =>
                    pick(points.find(({ key }) => key === currentTarget.value) ?? chosen)
                  }
                >
                  {[...points, ...(isGone ? [chosen] : [])].map(({ key, atMs, title }) => (
                    <option key={key} value={key}>
                      {joined([clock(atMs), title])}
                    </option>
                  ))}
                </select>
              </Field>
              <div class="actions">
                {mayRead && (
                  <button
                    type="button"
                    aria-expanded={isBrowsing}
                    onClick={() => {
                      pick(chosen)
                      setBrowsing(!isBrowsing)
                    }}
                  >
                    Browse
                  </button>
                )}
                <RestoreActions point={chosen} />
              </div>
            </div>
            <small>{isGone ? 'It is no longer listed.' : chosen.details}</small>
          </>
        )}
        {(isReading || chosen === undefined) && (
          <p class="empty" aria-busy={isReading || undefined}>
            {isReading ? 'Reading…' : 'No backup or snapshot was found.'}
          </p>
        )}
      </Section>
      {isBrowsing && mayRead && chosen && <PastFiles name={name} point={chosen} />}
    </>
  )
}

/** Reads backups and snapshots apart, so that a target that hangs hides no snapshot. */
function usePoints(project: ProjectDetail) {
  const { targets = [], tasks = [] } = project.backups ?? {}
  const path = url`api/v1/projects/${project.summary.name}/backups`
  // Each read runs restic against every target, so it is repeated only after a backup.
  const ends = tasks.flatMap(({ kind, last }) => (kind === 'backup' ? [last?.at] : []))
  const stored = useLoad<BackupList>(`${path} ${targets.length} ${ends}`, {
    read: async (api) =>
      targets.length === 0
        ? { backups: [], problems: [] }
        : ((
            await api.send(path, { signal: AbortSignal.timeout(LIST_MS_MAX) })
          ).json() as Promise<BackupList>),
  })
  const pooled = (project.groups ?? [project]).flatMap(({ summary, standby }) =>
    standby?.epoch ? summary.name : [],
  )
  const pools = useLoad<ReadonlyMap<string, PoolSnapshotList>>(`snapshots ${pooled}`, {
    on: useApp().live.beats,
    restMs: SNAPSHOTS_REST_MS,
    async read(api) {
      const readAtMs = Date.now()
      const listOf = async (name: string) =>
        [name, lastingSnapshots(await api.get(url`api/v1/projects/${name}/snapshots`), readAtMs)] as const
      return new Map(await Promise.all(pooled.map(listOf)))
    },
  })
  const silent = new Set([...(pools.data?.values() ?? [])].flatMap((each) => each.silent))
  return {
    isKept: targets.length + pooled.length > 0,
    isReading: [stored, pools].some(({ data, error }) => (data ?? error) === undefined),
    points: restorePoints(project, stored.data?.backups ?? [], pools.data ?? new Map()),
    problems: [
      ...(stored.error ? [`Cannot list the backups: ${stored.error.message}`] : []),
      ...(pools.error ? [`Cannot list the snapshots: ${pools.error.message}`] : []),
      ...(stored.data?.problems ?? []).map(({ address, text }) => `Cannot read ${address}: ${text}`),
      ...[...silent].map((node) => `${node} did not answer, so its snapshots are not listed.`),
    ],
  }
}

function RestoreActions({ point }: { readonly point: RestorePoint }): VNode {
  return (
    <>
      <Action
        label="Restore"
        needs="project:write"
        ask={(api) => restoreQuestion(api, point.address, { id: point.id })}
      />
      {point.kind === 'backup' && (
        <Action label="Restore elsewhere" needs="project:write" ask={(api) => restoreElsewhere(api, point)} />
      )}
    </>
  )
}

function restoreElsewhere(api: Api, { address, id }: RestorePoint): Question {
  return {
    title: `Restore the backup ${id} elsewhere`,
    says: `With a new name, it becomes a project without routes or published ports, and ${address} stays as it is.`,
    verb: 'Preview',
    fields: (
      <>
        <Field label="New name">
          <input name="as" />
        </Field>
        <HostField />
      </>
    ),
    run: async (field) =>
      restoreQuestion(api, address, {
        id,
        as: field('as').trim() || undefined,
        on: field('on') || undefined,
      }),
  }
}

function HostField(): VNode {
  const { hosts = [] } = useLoad<ProjectList>('api/v1/projects?reported=true').data ?? {}
  return (
    <Field label="Host">
      <select name="on">
        <option value="">Let the cluster choose</option>
        {hosts.map((host) => (
          <option key={host}>{host}</option>
        ))}
      </select>
    </Field>
  )
}
