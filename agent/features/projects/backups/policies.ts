import { randomBytes, randomUUID } from 'node:crypto'
import type { CallOptions, KvOperation } from '../../../../consensus/client.ts'
import { repositoryAccessOf } from '../../../../providers/projects/backups/access.ts'
import { choicesFor, presentKeysOf } from '../../../../providers/projects/backups/groups.ts'
import {
  type BackupPolicy,
  type BackupTarget,
  CLUSTER_POLICY,
  type DatabaseDump,
  type TargetAccess,
} from '../../../../providers/projects/backups/policy.ts'
import {
  requireExcludable,
  selectionOf,
  withMounts,
} from '../../../../providers/projects/backups/selection.ts'
import { backupTasksOf, methodOf, savedGroupsOf } from '../../../../providers/projects/backups/tasks.ts'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import { groupsOf } from '../../../../providers/projects/groups/records.ts'
import { dataHolderOf } from '../../../../providers/projects/pooled.ts'
import type { Project } from '../../../../providers/projects/project.ts'
import { isRemoved, liveVersions } from '../../../../providers/projects/record.ts'
import { refused } from '../../../../providers/projects/schedule/placement-change.ts'
import type { Version } from '../../../../providers/projects/version.ts'
import type { RepositoryProbe } from '../../../../providers/restic/repository.ts'
import { NEW_JOB } from '../../../../providers/schedules/job.ts'
import { byName } from '../../../../runtime/text.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { requireTargetApart } from '../account/refusals.ts'
import { commit, refresh, type WriteDecision } from '../deploy/records.ts'
import type { BackupsContext } from './context.ts'
import type { PolicyChange, PolicyOutline } from './operations.ts'
import { requestUnlessDue, requirePolicy, targetIn } from './requests.ts'
import {
  askRepository,
  dataHostsOf,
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
/** The plan names the first of these that any group uses. */
const METHODS = ['stop', 'dump', 'snapshot', 'version'] as const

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
  if (named) {
    const target = { address: named.target.address, dataHosts: dataHostsOf(context.store, name) }
    await requireTargetApart(context, name, target, call.signal ?? new AbortController().signal)
  }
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
  const groups = savedGroupsOf(name, store.projects.values.values())
  if (access && groups.some((each) => each.homes.length === 1 && access.address === dataHolderOf(each)))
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
  const { anchorMs = policy.anchorMs, excludes = policy.excludes } = change
  return {
    ...policy,
    anchorMs,
    dumps: change.dumps?.map((dump) => withPresentMounts(dump, groups)) ?? policy.dumps,
    excludes,
    targets: policy.targets.filter((each) => each !== removed).map(changed),
  }
}

/** A dump that fits no group is left as it is, for `outlineOf` to refuse. */
function withPresentMounts(dump: DatabaseDump, groups: readonly Project[]): DatabaseDump {
  for (const group of groups) {
    const shape = liveVersions(group)[0]?.shape
    const isDumped = methodOf({ ...group, wanted: 'running' }, { dumps: [dump] }) === 'dump'
    if (isDumped && shape?.services.some(({ name }) => name === dump.service))
      return withMounts(dump, shape, presentKeysOf(group))
  }
  return dump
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
  const groups = savedGroupsOf(policy.name, store.projects.values.values())
  if (groups.length === 0) return { policy, method: null, saved: [], omitted: [] }
  for (const pattern of change.excludes ?? []) requireExcludable(pattern, groups.flatMap(presentKeysOf))
  const outlines = groups.map((each) =>
    outlineOfGroup(each, choicesFor(each, groups, policy), policy, change),
  )
  const unsaved = groupsOf(policy.name, store.projects.values.values())
    .flatMap((each) => liveVersions(each)[0]?.shape.data ?? [])
    .flatMap(({ key, scope }) => (scope === 'local' ? [] : [[key, { key, reason: scope }] as const]))
  return {
    policy,
    method: METHODS.find((method) => outlines.some((each) => each.method === method)) ?? null,
    saved: outlines.flatMap(({ saved }) => saved),
    omitted: [...outlines.flatMap(({ omitted }) => omitted), ...new Map(unsaved).values()],
  }
}

function outlineOfGroup(
  project: Project,
  choices: Pick<BackupPolicy, 'dumps' | 'excludes'>,
  policy: BackupPolicy,
  change: PolicyChange,
): Pick<PolicyOutline, 'method' | 'saved' | 'omitted'> {
  const { shape } = liveVersions(project)[0] as Version
  const method = methodOf({ ...project, wanted: 'running' }, policy)
  if (method !== 'dump' && change.dumps && choices.dumps.length > 0)
    throw refused(
      `"${project.name}" ${method === 'snapshot' ? 'is read from a snapshot of its standby' : 'has no local data'}, and needs no dump; leave out --dump`,
    )
  const keys = presentKeysOf(project)
  const dumps = method === 'dump' && change.remove === undefined ? choices.dumps : []
  const { items, dumpedFolders } = selectionOf(shape, keys, { ...choices, dumps })
  const omitted: PolicyOutline['omitted'] = [
    ...items.flatMap(({ key, isExcluded }) => (isExcluded ? { key, reason: 'excluded' as const } : [])),
    ...items.flatMap(({ key, path }) =>
      dumpedFolders.includes(path) ? { key, reason: 'dumped' as const } : [],
    ),
  ]
  return { method, saved: keys.filter((key) => !omitted.some((each) => each.key === key)), omitted }
}
