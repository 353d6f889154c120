import { randomBytes } from 'node:crypto'
import type { CallOptions } from '../../../../consensus/client.ts'
import { poolBytesFor } from '../../../../providers/pools/pool.ts'
import { repositoryAccessOf } from '../../../../providers/projects/backups/access.ts'
import type { BackupManifest } from '../../../../providers/projects/backups/manifest.ts'
import type { BackupPolicy } from '../../../../providers/projects/backups/policy.ts'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import { modeOf } from '../../../../providers/projects/mode.ts'
import type { Project } from '../../../../providers/projects/project.ts'
import { PROJECT_NAME } from '../../../../providers/projects/project.ts'
import { heldAt } from '../../../../providers/projects/schedule/following.ts'
import { refused } from '../../../../providers/projects/schedule/placement-change.ts'
import {
  type RestoreCommand,
  restoredFromBackup,
} from '../../../../providers/projects/schedule/restore-command.ts'
import { withAddress } from '../../../../providers/projects/wording.ts'
import { parseTarget } from '../../../../providers/restic/target.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { PROJECTS_MAX } from '../deploy/plan.ts'
import { commit, refresh, type WriteDecision } from '../deploy/records.ts'
import type { BackupsContext } from './context.ts'
import { type BackupSearch, type FoundBackup, listingOf, searchBackups } from './listing.ts'
import type { BackupRestoreOrder, BegunRestore, ListedBackup } from './operations.ts'
import { storingPolicy, withTarget } from './policies.ts'
import { restoreNotes } from './restore-notes.ts'
import { importVersion } from './saved-version.ts'
import { askRepository, sealingPassword } from './targets.ts'

/** What a verification adds to the order of a restore. */
interface VerificationOrder extends BackupRestoreOrder {
  /** As `BackupTask.copy`. */
  readonly verifies?: string
}

/** As `BackupOperations.restore`. */
export async function restoreBackup(
  context: BackupsContext,
  name: string,
  order: VerificationOrder,
  call: CallOptions,
): Promise<BegunRestore> {
  const { store } = context
  const { signal = new AbortController().signal } = call
  const { as: newName = name, by } = order
  await refresh(context, call)
  recordFor(context, newName, order)
  const search = await searchBackups(context, name, order.from, signal)
  const found = chosenBackup(context, name, search, order)
  const { id, atMs, snapshot, bytes, copy, address } = found
  const access = repositoryAccessOf(store, name, { ...found.target, address }, found.newPassword)
  const { result: manifest } = await askRepository<BackupManifest>(
    context,
    { kind: 'manifest', access, snapshot },
    signal,
  )
  const mayGetPool =
    manifest.standby !== null && order.as === undefined && !store.projects.values.get(name)?.homes.length
  const support = mayGetPool ? (await context.pools.inquire(name, undefined, signal)).support : []
  // The data are written beside the pool first.
  const poolHosts = [...support].flatMap(([node, { problem, freeBytes }]) =>
    problem === null && freeBytes >= poolBytesFor(bytes) + bytes ? node : [],
  )
  if (!order.dryRun) await context.levels.require(LEVEL.backups, call)
  const decide = (): WriteDecision<BegunRestore> => {
    const [old, cluster] = [recordFor(context, newName, order), context.clusterOf()]
    const isolation =
      order.verifies !== undefined ? 'verification' : order.as === undefined ? undefined : 'copy'
    const { content, operations } = importVersion(context, manifest, { old, by, isolation })
    const command: RestoreCommand = {
      ...{
        id: randomBytes(4).toString('hex'),
        name: newName,
        by,
        content,
        saved: manifest,
        on: order.on,
        poolHosts,
      },
      backup: {
        id,
        atMs,
        snapshot,
        bytes,
        copy,
        repository: name,
        target: { ...found.target, address },
        hasExclusions: manifest.excludes.length > 0,
      },
      avoids: isolation
        ? (store.projects.values.get(name)?.homes ?? []).map(({ node }) => node)
        : [parseTarget(address).node ?? ''],
    }
    const begun = restoredFromBackup(old, command, cluster)
    const project = heldAt(
      begun,
      begun.follows && context.sources.get(begun.follows.source)?.revisions.at(-1),
    )
    const policy = isolation ? null : policyAfter(context, name, found, manifest)
    const targets = (policy ?? store.backups.values.get(name))?.targets ?? []
    const backup = listingOf(search).backups.find((each) => each.id === id) as ListedBackup
    const answer = {
      project,
      backup,
      notes: restoreNotes({ old, project, manifest, problems: search.problems, policy, targets }, cluster),
    }
    if (order.dryRun) return { answer }
    return {
      answer,
      project,
      operations: [
        ...operations,
        ...sealingPassword(context, found),
        ...(policy ? [storingPolicy(context, policy)] : []),
      ],
    }
  }
  return commit(context, newName, decide, call)
}

/** Returns the record that the restore changes. `--as` replaces only an earlier copy. @throws ProjectError `PRJ_REFUSED` */
function recordFor({ store }: BackupsContext, name: string, order: BackupRestoreOrder): Project | null {
  const old = store.projects.values.get(name) ?? null
  if (!PROJECT_NAME.test(name))
    throw refused('the name of a project has up to 63 small letters, digits, - and _')
  if (store.projects.unreadable.has(name))
    throw refused(`this release cannot read the record of "${name}"; upgrade this node`)
  if (old === null && store.projects.values.size >= PROJECTS_MAX)
    throw refused(`the cluster holds at most ${PROJECTS_MAX} projects; remove one first`)
  if (order.as !== undefined && old?.versions.some(({ shape }) => shape.isolation !== 'copy'))
    throw refused(`there is a project "${name}" already; give --as another name`)
  // The schedule of a removed project would save the copy as the newest backup of that project.
  if (order.as !== undefined && old === null && store.backups.values.get(name)?.targets.length)
    throw refused(`a removed project "${name}" still has backups; give --as another name`)
  return old
}

function chosenBackup(
  { store }: BackupsContext,
  name: string,
  { found, problems }: BackupSearch,
  order: VerificationOrder,
): FoundBackup {
  const { backup: id, atMs = Number.POSITIVE_INFINITY, on } = order
  const project = store.projects.values.get(name)
  const hosts = project && modeOf(project).hasDataPerCopy ? project.homes.map(({ node }) => node) : []
  const copy = order.verifies || hosts.find((node) => node === on)
  const list = `\`constellation projects backups ${name}\` lists them`
  if (id === undefined && copy === undefined && hosts.length > 0)
    throw refused(
      `each of ${hosts.join(', ')} has its own data and backups; choose one of these hosts with --on, or a backup with --backup. ${list}`,
    )
  const chosen = found.findLast((each) =>
    id === undefined ? each.atMs <= atMs && each.copy === (copy ?? each.copy) : each.id === id,
  )
  if (chosen !== undefined) return chosen
  if (found.length === 0 && problems.length > 0)
    throw refused(
      `no target of "${name}" can be read: ${problems.map(withAddress).join('; ')}. If the backups are also elsewhere, name that place with --from`,
    )
  if (found.length === 0)
    throw new ProjectError(
      'PRJ_NOT_FOUND',
      `no backup of "${name}" was found; name the target that has one with --from and --password-file`,
    )
  const unread = problems.map(({ address }) => `, but ${address} could not be read`).join('')
  const what =
    id !== undefined
      ? `has the id ${JSON.stringify(id)}`
      : order.atMs === undefined
        ? `is of ${copy}`
        : 'is that old'
  throw new ProjectError('PRJ_NOT_FOUND', `no backup of "${name}" ${what}${unread}; ${list}`)
}

/**
 * Returns the first policy of a project that was restored from an unknown target; otherwise null. It has no schedule, because the
 * cluster that wrote the backup may still be writing there.
 */
function policyAfter(
  context: BackupsContext,
  name: string,
  { target }: FoundBackup,
  { dumps, excludes }: BackupManifest,
): BackupPolicy | null {
  if (context.store.backups.values.has(name)) return null
  const policy = withTarget(
    context.store,
    name,
    { ...target, everyMs: null },
    { nowMs: context.clusterOf().nowMs, isEmpty: false },
  )
  return { ...policy, dumps, excludes }
}
