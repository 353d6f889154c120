import { isDeepStrictEqual } from 'node:util'
import type { KvOperation } from '../../../../../consensus/client.ts'
import { requireExcludable } from '../../../../../providers/projects/backups/exclusions.ts'
import type { BackupPolicy } from '../../../../../providers/projects/model/backups/policy.ts'
import { ProjectError } from '../../../../../providers/projects/model/errors.ts'
import { errorFor } from '../../../../../providers/projects/spec/remedy.ts'
import { SourceError } from '../../../../../providers/sources/errors.ts'
import { adviceOf } from '../../../../../runtime/errors.ts'
import type { DeclaredBackupsPlan, DeclaredBackupsSpec } from '../../contract/declared-backups.ts'
import type { Refusal } from '../../contract/deploy/plan.ts'
import type { BackupsContext } from '../context.ts'
import { policyOperation, policyOrNew, sealDumps, TARGETS_MAX } from '../policy-edits.ts'
import { takeOverTargets, takeoverText } from '../takeovers.ts'
import { sealPassword } from '../targets.ts'
import { policyChanges } from './changes.ts'
import { declaredDumps, fitDump } from './dumps.ts'
import { misplacedPasswords, obstacleOf } from './obstacles.ts'
import { applyDeclaredBackup } from './policy.ts'
import { backupNotes, retentionLosses } from './remarks.ts'
import { type ExaminedTarget, examineTarget } from './targets.ts'

/*
 * The backups that a Compose file declares under `x-constellation.deploy.backup`. This file plans the change of the backup policy:
 * `targets.ts` examines each target, `policy.ts` builds the new policy, and `changes.ts` and `remarks.ts` say in the plan what differs.
 */

const NOTHING: DeclaredBackupsPlan = { settings: [], losses: [], notes: [], refusals: [], operations: [] }

/** Works out how the backup settings in a project's Compose file change its backup policy. It writes nothing, and returns refusals in the plan. */
export async function planDeclared(
  context: BackupsContext,
  spec: DeclaredBackupsSpec,
  signal: AbortSignal,
): Promise<DeclaredBackupsPlan> {
  const { store } = context
  const { name, groups } = spec
  const { backup } = spec.declared
  const { where } = backup ?? spec.declared
  const { targets = [], exclude, dumps: dumpLines } = backup ?? {}
  if (targets.length > TARGETS_MAX)
    return {
      ...NOTHING,
      refusals: [{ where, message: `a project has at most ${TARGETS_MAX} targets`, remedy: 'remove one' }],
    }
  const refusals: Refusal[] = targets.flatMap((lines) => misplacedPasswords(context, lines))
  if (refusals.length > 0) return { ...NOTHING, refusals }
  /** Runs a planning step, and turns an error into a refusal that points at the line of the Compose file. */
  const atLine = <Result>(
    line: { readonly where: string } | undefined,
    step: () => Result | Promise<Result>,
  ): Promise<Result | []> =>
    Promise.try(step).catch((error): [] => {
      if (!(error instanceof ProjectError || error instanceof SourceError)) throw error
      const { problem, remedy } = adviceOf(errorFor({ declared: { where } }, error) as Error)
      refusals.push({ where: line?.where ?? where, message: problem, remedy })
      return []
    })
  const examined = (
    await Promise.all(
      targets.map((lines) => atLine(lines.to, () => examineTarget(context, spec, lines, signal))),
    )
  ).flat()
  const { nowMs } = context.clusterOf()
  const opened = examined.map(({ target }) => target)
  const old = policyOrNew(store, name, opened[0]?.password ?? '', nowMs)
  const policy = applyDeclaredBackup(old, backup, opened, nowMs)
  if (!isDeepStrictEqual(policy.excludes, old.excludes))
    await atLine(exclude, () => {
      // A backup exclusion may name any volume or folder of the Compose files, since it is not yet known which of them will stay outside the btrfs pool.
      const keys = groups.flatMap(({ keys, shape }) => [...keys, ...shape.data.map(({ key }) => key)])
      requireExcludable(policy.excludes, keys)
    })
  if (refusals.length > 0) return { ...NOTHING, refusals }
  const obstacle = obstacleOf(context, spec, examined)
  if (obstacle !== undefined) {
    const { refusal, ...question } = obstacle
    return { ...NOTHING, refusals: [refusal], backups: { where, ...question } }
  }
  // Database dumps are checked only after a restore was offered. An exported Compose file has placeholders for dump commands, which a restore supplies.
  const dumps = await atLine(dumpLines, () =>
    declaredDumps(store, old, backup).map((dump) =>
      fitDump(dump, { dumps: old.dumps, excludes: policy.excludes }, groups),
    ),
  )
  if (refusals.length > 0) return { ...NOTHING, refusals }
  const found = examined.flatMap(({ backups }) => backups)
  const { policy: next, taken } = takeOverTargets(context, { ...policy, dumps }, found)
  const doubts = examined.flatMap(({ doubt }) => doubt ?? [])
  const settings = policyChanges(store, old, next)
  const needsPassword = opened.some(({ password }) => password === '')
  const isChanged =
    settings.length + taken.length > 0 ||
    examined.some(
      ({ target, usesGiven }) =>
        usesGiven ||
        !old.targets.some(
          ({ address, password }) => address === target.address && password === target.password,
        ),
    )
  const begins = scheduledIn(next).filter((address) => !scheduledIn(old).includes(address))
  const sharesPassword = examined.some(
    ({ state, lines, usesGiven }) =>
      state === 'missing' && !lines.passwordSecret && !usesGiven && !needsPassword,
  )
  return {
    settings,
    losses: [
      ...examined.flatMap((each) => retentionLosses(context, old, each)),
      ...taken.map((address) => ({ key: 'backup.to', where, message: takeoverText(address) })),
    ],
    notes: backupNotes(spec, old, next, examined),
    refusals,
    ...(backup && {
      backups: { where, begins, needsPassword, sharesPassword, ...(doubts.length > 0 && { doubts }) },
    }),
    operations: isChanged && !needsPassword ? storing(context, next, examined) : [],
  }
}

function scheduledIn({ targets }: BackupPolicy): readonly string[] {
  return targets.flatMap(({ address, everyMs }) => (everyMs === null ? [] : address))
}

/** Returns the Raft writes that store a backup policy. If the Compose file's `password_secret` does not exist, they create it with the typed password. */
function storing(
  context: BackupsContext,
  next: BackupPolicy,
  examined: readonly ExaminedTarget[],
): readonly KvOperation[] {
  const { store } = context
  const { policy, operations } = sealDumps(context, next)
  const at = new Date(context.clusterOf().nowMs).toISOString()
  const secrets = new Map(examined.map(({ lines, target }) => [lines.passwordSecret?.value, target.password]))
  return [
    policyOperation(context, policy),
    ...operations,
    ...examined.flatMap((each) => sealPassword(context, each)),
    ...[...secrets].flatMap(([secret, revision]) =>
      secret === undefined || store.secrets.values.has(secret)
        ? []
        : store.namingSecret(secret, { revision, at, by: `deploy of ${policy.name}` }),
    ),
  ]
}
