import { sizeText } from '../../../../../runtime/text.ts'
import { lasting } from '../../../../../runtime/words.ts'
import type { AgentApi, User } from '../../../../cli/procedures/parties.ts'
import { localTime } from '../../../../cli/table.ts'
import type { BackupRestoreAnswer, ProjectDetail } from '../../contract/answers.ts'
import { post } from '../calls.ts'
import type { BegunChange } from '../watching/follow.ts'
import { goalAfter, type WatchGoal } from '../watching/goals.ts'
import { thenConfirming } from '../watching/standby-goal.ts'
import type { NamedGroup } from './groups.ts'
import { chooseRestore, type RestoreSpec } from './restore-choice.ts'
import { restoreSnapshot } from './snapshots.ts'

/**
 * Shows which backup or snapshot would be restored, asks, and restores exactly that one.
 * @param onAgreed runs between the answer and the restore of a backup
 * @throws CliError
 */
export async function restore(
  api: AgentApi,
  user: User,
  { address, name: record }: NamedGroup,
  wish: RestoreSpec,
  onAgreed?: () => Promise<void>,
): Promise<BegunChange> {
  const [name = '', service] = address.split('/')
  const { kind, id } = await chooseRestore(api, user, record, wish)
  const atMs = id === undefined ? wish.atMs : undefined
  if (kind === 'snapshot') return restoreSnapshot(api, user, address, { atMs, snapshot: id })
  const { from, kit, on, as, ignoresLoadErrors } = wish
  const order = { from, kit, on, as, ignoresLoadErrors, groups: service === undefined ? undefined : [record] }
  // Each restore request reads the backup targets, so a dry run comes first only if a person has to confirm it.
  const dryRun = !user.hasAgreed
  const preview = await postRestore(api, name, { ...order, backup: id, atMs, dryRun })
  await user.confirm(as ?? name, previewLines(name, preview))
  await onAgreed?.()
  const { project, backup } = dryRun
    ? await postRestore(api, name, { ...order, backup: idsOf(preview) })
    : preview
  return { project, goal: thenConfirming(restoreGoal(project)), more: { backup } }
}

/** Asks the agent to restore a backup, or with `dryRun` what that would do. @throws CliError */
export function postRestore(api: AgentApi, name: string, json: object): Promise<BackupRestoreAnswer> {
  return post(api, name, 'backups/restore', json)
}

/** Returns the ids of the backups that a preview has shown, so that the restore takes exactly those. */
export function idsOf({ backup, others }: BackupRestoreAnswer): string {
  return [backup, ...others].map(({ id }) => id).join()
}

/** Describes what a restore is going to do. */
export function previewLines(
  name: string,
  { project, backup, others, notes }: BackupRestoreAnswer,
): readonly string[] {
  const { id, at, version, bytes } = backup
  const as = project.summary.name === name ? '' : ` as ${project.summary.name}`
  const when = `${localTime(at)}, ${lasting(Math.max(0, Date.now() - Date.parse(at)))} ago`
  return [
    `${name} will be restored${as}${project.move && !project.groups ? ` on ${project.move.to}` : ''} from the backup ${id} of ${when} (version ${version}, ${sizeText(bytes)}).`,
    ...others.map(
      (each) => `With it comes the backup ${each.id} of ${localTime(each.at)} (${sizeText(each.bytes)}).`,
    ),
    ...notes,
  ]
}

/** Waits for the end of a restore, in all groups of a split project. */
export function restoreGoal(first: ProjectDetail): WatchGoal {
  const ofOne = goalAfter(first)
  if (first.groups === undefined) return ofOne
  return (project) => {
    if (project === null) return ofOne(null)
    const ended = project.outcomes.filter(
      ({ of }) => typeof of === 'string' && !first.outcomes.some((each) => each.of === of),
    )
    if (ended.length === 0 || (project.groups ?? [project]).some(({ move }) => move?.backup ?? move?.undoes))
      return null
    const failure = ended.find(({ result }) => result !== 'done')
    if (failure) return { result: 'failed', text: failure.text }
    const labelled = ended.map(({ of, text }) => {
      const group = project.groups?.find(({ outcomes }) => outcomes.some((each) => each.of === of))
      return group ? `${group.label}: ${text}` : text
    })
    return { result: 'done', text: labelled.join('; ') }
  }
}
