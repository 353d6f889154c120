import { setTimeout as sleep } from 'node:timers/promises'
import { backupJobOf } from '../../../../providers/projects/backups/policy.ts'
import type { BackupTask } from '../../../../providers/projects/backups/tasks.ts'
import type { Move, Project } from '../../../../providers/projects/project.ts'
import { isVerification } from '../../../../providers/projects/record.ts'
import { removed } from '../../../../providers/projects/schedule/commands.ts'
import type { TaskOutcome } from '../../../../providers/schedules/job.ts'
import { failureOf, type RunContext } from '../../../../providers/schedules/job-runner.ts'
import { pause } from '../../../../runtime/wait.ts'
import { commit, type WriteDecision } from '../deploy/records.ts'
import type { BackupsContext } from './context.ts'
import { restoreBackup } from './restore.ts'

const LOOK_MS = 500
const REMOVAL_MS = 120_000
const NAME_CHARS_KEPT = 48

/** Restores the newest backup of each task as an isolated project, waits until that is healthy, and removes it. Never rejects. */
export async function verify(
  context: BackupsContext,
  name: string,
  tasks: readonly BackupTask[],
  run: RunContext,
): Promise<ReadonlyMap<string, TaskOutcome>> {
  const outcomes = new Map<string, TaskOutcome>()
  const copy = copyNameOf(name, run.id)
  for (const task of tasks) {
    outcomes.set(task.key, await tryBackup(context, name, task, run).catch(failureOf))
    run.tell('removing the restored copy')
    const signal = AbortSignal.any([run.signal, AbortSignal.timeout(REMOVAL_MS)])
    // After a failure here `removeLeftovers` takes over.
    await removeCopy(context, copy, signal).catch(() => {})
    while (context.store.projects.values.has(copy) && !signal.aborted) await pause(LOOK_MS, signal)
  }
  return outcomes
}

/** Removes the projects of verifications that were interrupted. @throws ConsensusError, ProjectError */
export async function removeLeftovers(context: BackupsContext, signal: AbortSignal): Promise<void> {
  const { store } = context
  const isInUse = (copy: string): boolean =>
    store.backups.values
      .keys()
      .some((name) => copy === copyNameOf(name, store.jobs.values.get(backupJobOf(name))?.running?.id ?? ''))
  for (const { name } of [...store.projects.values.values()].filter(isRemovable)) {
    if (isInUse(name)) continue
    await store.refresh({ signal })
    if (!isInUse(name)) await removeCopy(context, name, signal)
  }
}

async function tryBackup(
  context: BackupsContext,
  name: string,
  { target, copy }: BackupTask,
  { id, tell, signal }: RunContext,
): Promise<TaskOutcome> {
  const { store } = context
  const as = copyNameOf(name, id)
  tell(`opening ${target.address}`)
  const order = { from: { address: target.address }, as, verifies: copy, by: 'a verification' }
  const { project, backup } = await restoreBackup(context, name, order, { signal })
  const move = project.move as Move
  for (; ; await sleep(LOOK_MS, null, { signal })) {
    const now = store.projects.values.get(as)
    const outcome = now?.outcomes.find(({ of }) => of === move.id)
    if (now?.wanted !== 'running') return failureOf(`the restored copy "${as}" was stopped or removed`)
    if (outcome?.result === 'done')
      return { isOk: true, text: `backup ${backup.id} was restored on ${move.to}, and got healthy` }
    if (outcome !== undefined) return failureOf(`backup ${backup.id}: ${outcome.text}`)
    tell(
      `on ${move.to}: ${now.move?.step === 'preparing' ? (store.moves.values.get(as)?.text ?? 'restoring') : 'starting the restored copy'}`,
    )
  }
}

function removeCopy(context: BackupsContext, name: string, signal: AbortSignal): Promise<null> {
  const decide = (): WriteDecision<null> => {
    const project = context.store.projects.values.get(name)
    if (project === undefined || !isRemovable(project)) return { answer: null }
    return { answer: null, project: removed(project, { withData: true }, context.clusterOf()) }
  }
  return commit(context, name, decide, { signal })
}

function isRemovable(project: Project): boolean {
  return project.wanted !== 'removed-with-data' && isVerification(project)
}

function copyNameOf(policy: string, runId: string): string {
  return `${policy.slice(0, NAME_CHARS_KEPT)}-verify-${runId.slice(0, 4)}`
}
