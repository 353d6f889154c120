/*
 * `projects backup` and `snapshot backup` set where and when a project or the cluster is backed up, and follow the run (`follow.ts`).
 * `subject.ts` has what differs between the two. The other files of this folder list the backups and restore them.
 */

import { pairedDumps, type ServicePairs } from '../../../../../providers/projects/spec/settings/dumps.ts'
import { parseTarget } from '../../../../../providers/restic/target.ts'
import { shellQuote } from '../../../../../runtime/shell-quote.ts'
import type { ApiClient } from '../../../../cli/api-client.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { CliIo } from '../../../../cli/io.ts'
import type { PolicyChange } from '../../contract/backup-operations.ts'
import type { BackupPlan, BackupPolicyRequest, BackupRunAnswer } from '../../contract/backups.ts'
import { call } from '../calls.ts'
import { usageError } from '../errors.ts'
import { askYesOrNo } from '../questions.ts'
import { DRY_RUN, printResult, tellerOf } from '../result.ts'
import { connectWithTarget, offerNewPassword } from './access.ts'
import { watchTasks } from './follow.ts'
import type { BackupPolicyOptions } from './options.ts'
import { backupPlanLines, NEXT_PASSWORD, passwordLines, SAME_PASSWORD } from './plan.ts'
import type { BackupSubject } from './subject.ts'
import { projectSubject } from './subject.ts'

/** The backup options that apply only to projects, and not to the backup of the cluster itself, as fields of an API request. */
export interface ProjectBackupRequest {
  readonly verifies?: boolean | undefined
  readonly verifyEvery?: BackupPolicyOptions['every']
  readonly dumps?: BackupPolicyRequest['dumps']
  readonly excludes?: PolicyChange['excludes']
}

type Change = Omit<PolicyChange, 'dumps'> & Pick<ProjectBackupRequest, 'dumps'>

/** Runs a `backup` command: changes the backup policy if the options say so, and watches the backup or verification that is requested. */
export async function runBackup(
  io: CliIo,
  subject: BackupSubject,
  options: BackupPolicyOptions,
  { verifies = false, verifyEvery, dumps, excludes }: ProjectBackupRequest = {},
): Promise<void> {
  const [api, to] = await connectWithTarget(io, options, 'to')
  if (options.takeOver && to === undefined) throw usageError('--take-over needs --to TARGET')
  if (options.remove !== undefined) return removeTarget(io, api, subject, options)
  const [everyMs, verifyEveryMs] = [options.every, verifyEvery].map((ms) => (ms === 'never' ? null : ms))
  const settings = {
    everyMs,
    verifyEveryMs,
    keep: options.keep,
    ...timeOf(options),
    dumps,
    excludes,
    takesOver: options.takeOver,
  }
  // With --verify, a --to without credentials only selects one of the existing backup targets, and changes no setting.
  const naming = verifies ? (to?.secret ?? to?.hostKey ?? to?.password) : to
  const isPlanned = [...Object.values(settings), naming, options.dryRun].some((value) => value !== undefined)
  const plan = isPlanned ? await changePolicy(io, api, subject, options, { ...settings, to }) : null
  if (plan !== null && (options.dryRun === true || (to === undefined && !verifies))) {
    if (options.json === true) io.writeJson({ plan })
    else printResult(io, options, { holds: options.dryRun === true ? DRY_RUN : 'Saved.' })
    return
  }
  const json = { kind: verifies ? 'verify' : 'backup', address: to?.address }
  const tasks = (plan?.tasks ?? []).filter(
    ({ kind, address }) => kind === json.kind && address === (plan?.target ?? address),
  )
  // Changing the backup policy may have requested these backups already, and they must not run twice.
  const keys =
    tasks.length > 0 && tasks.every(({ state }) => state !== 'idle')
      ? tasks.map(({ key }) => key)
      : (await call<BackupRunAnswer>(api, `${subject.path}/runs`, { method: 'POST', json })).tasks
  await watchTasks(io, api, subject, keys, options, plan === null ? {} : { plan })
}

/** Shows the planned change of a backup policy, and commits it unless this is a dry run. Only a person at a terminal is asked first. */
async function changePolicy(
  io: CliIo,
  api: ApiClient,
  subject: BackupSubject,
  options: BackupPolicyOptions,
  change: Change,
): Promise<BackupPlan> {
  const tell = tellerOf(io, options)
  const plan = await put(api, subject, { ...change, dryRun: true })
  const replaced = change.excludes?.length ? ['These exclusions replace all earlier ones.'] : []
  tell([...backupPlanLines(subject, plan), ...replaced, ...zoneLines(change), ...nextDeployLines(plan), ''])
  if (options.dryRun === true) return plan
  if (options.yes !== true && (await askYesOrNo(io, ['Go ahead?'], 'yes')) === false)
    throw new CliError('CLI_ABORTED', 'nothing has changed')
  if (change.to === undefined) return put(api, subject, change)
  // The SFTP server must still have the host key whose fingerprint the plan has shown.
  const to = {
    ...change.to,
    hostKey: plan.targets.find(({ address }) => address === plan.target)?.hostKey ?? undefined,
  }
  const password = plan.needsPassword ? await offerNewPassword(api, subject) : undefined
  if (password === undefined) {
    if (to.password === undefined) tell([SAME_PASSWORD])
    return put(api, subject, { ...change, to })
  }
  to.password = password
  tell(passwordLines(subject, to))
  return put(api, subject, { ...change, to }).catch((error) => {
    io.note(NEXT_PASSWORD)
    throw error
  })
}

async function removeTarget(
  io: CliIo,
  api: ApiClient,
  subject: BackupSubject,
  options: BackupPolicyOptions,
): Promise<void> {
  const { remove = '', dryRun, json } = options
  const plan = await put(api, subject, { remove, dryRun })
  if (json === true) return io.writeJson({ plan })
  const isListed = plan.formerTargets?.includes(parseTarget(remove).address) === true
  io.print(nextDeployLines(plan))
  printResult(io, options, {
    holds: `The target ${remove} ${dryRun === true ? 'would be' : 'is'} removed. Its backups stay, and \`${isListed ? '' : 'sudo '}${subject.command('backups')}${isListed ? '' : ` --from ${shellQuote(remove)}`}\` lists them.`,
    cost: plan.targets.length === 0 ? `No target is left, so ${subject.name} gets no more backups.` : '',
    next: isListed ? 'Remove it once more if the cluster is to forget it and its password.' : '',
  })
}

/** Converts the backup time `--at` to request fields. A time without a zone is read as local, and only fixes the start of the regular intervals. */
function timeOf({ at }: BackupPolicyOptions): Pick<Change, 'at' | 'anchorMs'> {
  if (at === undefined) return {}
  const { hour, minute, timeZone } = at
  return timeZone ? { at: { hour, minute, timeZone } } : { anchorMs: new Date().setHours(hour, minute, 0, 0) }
}

/** Says that `--at` without a zone was read as local time, since the same value in a Compose file means UTC. */
function zoneLines({ anchorMs }: Change): readonly string[] {
  if (anchorMs === undefined || new Date(anchorMs).getTimezoneOffset() === 0) return []
  const [utc, { timeZone }] = [
    new Date(anchorMs).toISOString().slice(11, 16),
    Intl.DateTimeFormat().resolvedOptions(),
  ]
  const local = new Date(anchorMs).toTimeString().slice(0, 5)
  return [
    `--at ${local} is read as the time of ${timeZone}, which is ${utc} UTC, and stays ${utc} UTC when the clocks change. --at "${local} ${timeZone}" follows the clocks.`,
  ]
}

function nextDeployLines({ nextDeploy }: BackupPlan): readonly string[] {
  return nextDeploy ? [nextDeploy.text] : []
}

function put(api: ApiClient, { path }: BackupSubject, json: Change): Promise<BackupPlan> {
  return call(api, `${path}/policy`, { method: 'PUT', json })
}

export interface ProjectBackupOptions extends BackupPolicyOptions {
  readonly verify?: boolean
  readonly verifyEvery?: BackupPolicyOptions['every']
  readonly stop?: boolean
  readonly dump?: ServicePairs
  readonly load?: ServicePairs
  readonly exclude?: readonly string[] | false
}

/** Runs `projects backup`, which backs up a project now or changes its backup settings. */
export function runProjectBackup(io: CliIo, name: string, options: ProjectBackupOptions): Promise<void> {
  const { every, ...rest } = options
  const { verify: verifies, verifyEvery, exclude } = options
  const schedulesVerification = verifies === true && verifyEvery === undefined
  return runBackup(io, projectSubject(name), schedulesVerification ? rest : options, {
    verifies,
    verifyEvery: schedulesVerification ? every : verifyEvery,
    dumps: dumpsOf(options),
    excludes: exclude === false ? [] : exclude,
  })
}

function dumpsOf({ stop, dump, load = [] }: ProjectBackupOptions): ProjectBackupRequest['dumps'] {
  const dumps = pairedDumps(dump ?? [], load)
  if (dumps === null) throw usageError('each --load needs a --dump for the same service')
  return stop === true ? [] : dump && dumps
}
