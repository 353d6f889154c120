import { setTimeout as sleep } from 'node:timers/promises'
import { backupJobOf } from '../../../../providers/projects/backups/policy.ts'
import type { BackupTask } from '../../../../providers/projects/backups/tasks.ts'
import { groupsOf, projectOf } from '../../../../providers/projects/groups/records.ts'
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
  for (const name of new Set(store.projects.values.values().filter(isRemovable).map(projectOf))) {
    if (isInUse(name)) continue
    await store.refresh({ signal })
    if (!isInUse(name)) await removeCopy(context, name, signal)
  }
}

async function tryBackup(
  context: BackupsContext,
  name: string,
  { target, copy, group = name }: BackupTask,
  run: RunContext,
): Promise<TaskOutcome> {
  const { id, tell, signal } = run
  const as = copyNameOf(name, id)
  tell(`opening ${target.address}`)
  const order = {
    from: { address: target.address },
    as,
    verifies: copy,
    groups: copy ? [group] : undefined,
    by: 'a verification',
  }
  const { project, groups, backup, others } = await restoreBackup(context, name, order, { signal })
  const what = `backup ${[backup, ...others].map((each) => each.id).join(' with ')}`
  for (const record of [project, ...groups]) {
    const failure = await awaitRestore(context, record, run)
    if (failure !== null) return failureOf(`${what}: ${failure}`)
  }
  const hosts = new Set([project, ...groups].map(({ move }) => move?.to))
  return { isOk: true, text: `${what} was restored on ${[...hosts].join(', ')}, and got healthy` }
}

/** Returns why the restore of one record has failed; null if it has got healthy. */
async function awaitRestore(
  { store }: BackupsContext,
  record: Project,
  { tell, signal }: RunContext,
): Promise<string | null> {
  const [{ name }, move] = [record, record.move as Move]
  for (; ; await sleep(LOOK_MS, null, { signal })) {
    const now = store.projects.values.get(name)
    const outcome = now?.outcomes.find(({ of }) => of === move.id)
    if (now?.wanted !== 'running') return `the restored copy "${name}" was stopped or removed`
    if (outcome !== undefined) return outcome.result === 'done' ? null : outcome.text
    tell(
      `on ${move.to}: ${now.move?.step === 'preparing' ? (store.moves.values.get(name)?.text ?? 'restoring') : 'starting the restored copy'}`,
    )
  }
}

function removeCopy(context: BackupsContext, name: string, signal: AbortSignal): Promise<null> {
  const decide = (): WriteDecision<null> => {
    const groups = groupsOf(name, context.store.projects.values.values()).filter(isRemovable)
    return {
      answer: null,
      groups: groups.map((each) => removed(each, { withData: true }, context.clusterOf())),
    }
  }
  return commit(context, name, decide, { signal })
}

function isRemovable(project: Project): boolean {
  return project.wanted !== 'removed-with-data' && isVerification(project)
}

function copyNameOf(policy: string, runId: string): string {
  return `${policy.slice(0, NAME_CHARS_KEPT)}-verify-${runId.slice(0, 4)}`
}
