import { randomBytes, randomUUID } from 'node:crypto'
import type { CallOptions, KvOperation } from '../../../../consensus/client.ts'
import { repositoryAccessOf } from '../../../../providers/projects/backups/access.ts'
import {
  type BackupPolicy,
  type BackupTarget,
  CLUSTER_POLICY,
  type TargetAccess,
} from '../../../../providers/projects/backups/policy.ts'
import {
  localKeysOf,
  requireExcludable,
  selectionOf,
} from '../../../../providers/projects/backups/selection.ts'
import { backupTasksOf, methodOf } from '../../../../providers/projects/backups/tasks.ts'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import { dataHolderOf } from '../../../../providers/projects/pooled.ts'
import { isRemoved, liveVersions } from '../../../../providers/projects/record.ts'
import { refused } from '../../../../providers/projects/schedule/placement-change.ts'
import type { RepositoryProbe } from '../../../../providers/restic/repository.ts'
import { NEW_JOB } from '../../../../providers/schedules/job.ts'
import { byName } from '../../../../runtime/text.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { commit, refresh, type WriteDecision } from '../deploy/records.ts'
import type { BackupsContext } from './context.ts'
import type { PolicyChange, PolicyOutline } from './operations.ts'
import { requestUnlessDue, requirePolicy, targetIn } from './requests.ts'
import {
  askRepository,
  type ResolvedTarget,
  requirePeerUp,
  resolveTarget,
  sealingPassword,
} from './targets.ts'

const DEFAULTS = {
  everyMs: 86_400_000,
  keep: { daily: 7, weekly: 4, monthly: 6 },
  verifyEveryMs: null,
} as const
const TARGETS_MAX = 8

/** As `BackupOperations.configure`. */
export async function configure(
  context: BackupsContext,
  name: string,
  change: PolicyChange,
  call: CallOptions,
): Promise<PolicyOutline> {
  await refresh(context, call)
  const named = change.to && resolveTarget(context, name, change.to)
  // What is wrong with the request is said before the wait for a target.
  const draft = changedPolicy(context, name, change, named?.target)
  outlineOf(context, draft, change)
  const probe = named && (await probeTarget(context, draft, named, call.signal))
  if (!change.dryRun) {
    if (named?.target.password === '') throw refused('the first target of a cluster needs a password')
    await context.levels.require(LEVEL.backups, call)
  }
  const decide = (): WriteDecision<PolicyOutline> => {
    const target = named && { ...named.target, hostKey: probe?.hostKey ?? null }
    const policy = changedPolicy(context, name, change, target, probe?.state === 'missing')
    const operations = [storingPolicy(context, policy), ...(named ? sealingPassword(context, named) : [])]
    const answer = { ...outlineOf(context, policy, change), needsPassword: target?.password === '' }
    return change.dryRun ? { answer } : { answer, operations }
  }
  const outline = await commit(context, null, decide, call)
  if (named && !change.dryRun) await requestUnlessDue(context, outline.policy, named.target.address, call)
  return outline
}

/**
 * Returns the policy with a target added or its access changed.
 * @param isEmpty the target has no repository, so it counts as new, which allows the next backup to create one
 */
export function withTarget(
  store: BackupsContext['store'],
  name: string,
  access: TargetAccess & Partial<BackupTarget>,
  { nowMs, isEmpty }: { readonly nowMs: number; readonly isEmpty: boolean },
): BackupPolicy {
  // The first target may be a foreign repository, whose password must not replace that of the cluster.
  const other = [...store.backups.values.values()]
    .sort(byName)
    .find(({ password }) => store.secretValue(password))
  const policy = store.backups.values.get(name) ?? {
    name,
    targets: [],
    password: (other ?? access).password,
    anchorMs: nowMs,
    dumps: [],
    excludes: [],
  }
  const had = policy.targets.find(({ address }) => address === access.address)
  const identity = had && !isEmpty ? had : { ...had, id: randomBytes(4).toString('hex'), sinceMs: nowMs }
  const target = { ...DEFAULTS, ...identity, ...access }
  return {
    ...policy,
    targets: had ? policy.targets.map((each) => (each === had ? target : each)) : [...policy.targets, target],
  }
}

/** The operation that stores a policy. Commit it with `commit`, which orders the writes. */
export function storingPolicy({ store }: BackupsContext, policy: BackupPolicy): KvOperation {
  return {
    verb: 'set',
    key: store.prefixes.backups + policy.name,
    value: Buffer.from(JSON.stringify(policy)),
    flags: 0n,
  }
}

function changedPolicy(
  { store, clusterOf }: BackupsContext,
  name: string,
  change: PolicyChange,
  access: TargetAccess | undefined,
  isEmpty = false,
): BackupPolicy {
  const { nowMs } = clusterOf()
  const [old, project] = [store.backups.values.get(name), store.projects.values.get(name)]
  if (name === CLUSTER_POLICY && (change.verifyEveryMs || change.dumps?.length || change.excludes?.length))
    throw refused('only the backups of projects have verifications, dumps and exclusions')
  if (access && name !== CLUSTER_POLICY && (project === undefined || isRemoved(project)))
    throw new ProjectError(
      'PRJ_NOT_FOUND',
      `there is no project "${name}"; \`constellation projects\` lists them`,
    )
  if (access && project?.current === null && project.rollout === null && project.move === null)
    throw refused(`no version of "${name}" has got healthy, so there is nothing to back up; deploy it first`)
  if (project?.homes.length === 1 && access?.address === dataHolderOf(project))
    throw refused(
      `${access.address} has the data of "${name}", and would take its backups along; choose another host`,
    )
  const policy = access ? withTarget(store, name, access, { nowMs, isEmpty }) : requirePolicy(old, name)
  if (policy.targets.length > TARGETS_MAX)
    throw refused(`a project has at most ${TARGETS_MAX} targets; drop one with --remove`)
  const removed = change.remove === undefined ? undefined : targetIn(policy, change.remove)
  const changed = (target: BackupTarget): BackupTarget => {
    if (access && access.address !== target.address) return target
    const { everyMs = target.everyMs, verifyEveryMs = target.verifyEveryMs, keep = target.keep } = change
    const sinceMs =
      everyMs === target.everyMs && verifyEveryMs === target.verifyEveryMs ? target.sinceMs : nowMs
    return { ...target, everyMs, verifyEveryMs, keep, sinceMs }
  }
  const { anchorMs = policy.anchorMs, dumps = policy.dumps, excludes = policy.excludes } = change
  return {
    ...policy,
    anchorMs,
    dumps,
    excludes,
    targets: policy.targets.filter((each) => each !== removed).map(changed),
  }
}

/** Probes from the host that will write the backups. */
async function probeTarget(
  context: BackupsContext,
  policy: BackupPolicy,
  { target, newPassword }: ResolvedTarget,
  signal: AbortSignal | undefined,
): Promise<RepositoryProbe> {
  const cluster = context.clusterOf()
  requirePeerUp(cluster, target.address)
  // Without a password, the probe still shows whether the target can be reached and is free.
  const access = repositoryAccessOf(
    context.store,
    policy.name,
    target,
    target.password === '' ? randomUUID() : newPassword,
  )
  const node = backupTasksOf(policy, NEW_JOB, cluster).find(
    (task) => task.target.address === target.address,
  )?.node
  return (
    await askRepository<RepositoryProbe>(
      context,
      { kind: 'probe', access },
      signal,
      node ? [node] : undefined,
    )
  ).result
}

/** @throws ProjectError `PRJ_REFUSED` if the dumps or the new exclusions do not fit the project */
function outlineOf(
  { store }: BackupsContext,
  policy: BackupPolicy,
  change: PolicyChange,
): Omit<PolicyOutline, 'needsPassword'> {
  const project = store.projects.values.get(policy.name)
  const shape = project && liveVersions(project)[0]?.shape
  if (project === undefined || shape === undefined) return { policy, method: null, saved: [], omitted: [] }
  const method = methodOf({ ...project, wanted: 'running' }, policy)
  if (method !== 'dump' && change.dumps?.length)
    throw refused(
      `"${project.name}" ${method === 'snapshot' ? 'is read from a snapshot of its standby' : 'has no local data'}, and needs no dump; leave out --dump`,
    )
  const keys = localKeysOf(shape, project.homes[0])
  for (const pattern of change.excludes ?? []) requireExcludable(pattern, keys)
  const dumps = method === 'dump' && change.remove === undefined ? policy.dumps : []
  const { items, dumpedFolders } = selectionOf(shape, keys, { ...policy, dumps })
  const omitted: PolicyOutline['omitted'] = [
    ...items.flatMap(({ key, isExcluded }) => (isExcluded ? { key, reason: 'excluded' as const } : [])),
    ...items.flatMap(({ key, path }) =>
      dumpedFolders.includes(path) ? { key, reason: 'dumped' as const } : [],
    ),
    ...shape.data.flatMap(({ key, scope }) => (scope === 'local' ? [] : { key, reason: scope })),
  ]
  return { policy, method, saved: keys.filter((key) => !omitted.some((each) => each.key === key)), omitted }
}
