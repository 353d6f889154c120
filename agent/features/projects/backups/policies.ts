import { todayAt } from '../../../../providers/schedules/interval.ts'
import { timeZoneNamed } from '../../../../providers/schedules/cron.ts'
import { randomBytes, randomUUID } from 'node:crypto'
import type { CallOptions, KvOperation } from '../../../../consensus/client.ts'
import { repositoryAccessOf } from '../../../../providers/projects/backups/access.ts'
import { presentKeysOf } from '../../../../providers/projects/backups/groups.ts'
import { withMounts } from '../../../../providers/projects/backups/selection.ts'
import { backupTasksOf, methodOf, savedGroupsOf } from '../../../../providers/projects/backups/tasks.ts'
import {
  type BackupPolicy,
  type BackupTarget,
  CLUSTER_POLICY,
  type DatabaseDump,
  type TargetAccess,
} from '../../../../providers/projects/model/backups/policy.ts'
import { ProjectError } from '../../../../providers/projects/model/errors.ts'
import { dataHolderOf } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { isRemoved, liveVersions, without } from '../../../../providers/projects/model/record.ts'
import { refused } from '../../../../providers/projects/schedule/placement-change.ts'
import type { RepositoryProbe } from '../../../../providers/restic/repository.ts'
import { NEW_QUEUE } from '../../../../providers/schedules/queue.ts'
import { byName } from '../../../../runtime/text.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { requireTargetApart } from '../account/refusals.ts'
import { commit, refresh, type WriteDecision } from '../deploy/records.ts'
import type { BackupsContext } from './context.ts'
import type { PolicyChange, PolicyOutline } from './operations.ts'
import { outlineOf, targetOutlineOf } from './outline.ts'
import { requestUnlessDue, requirePolicy, targetIn } from './requests.ts'
import { resticHostsOf } from './restic-hosts.ts'
import { needsSealing, withSealedDumps } from './sealed-dumps.ts'
import {
  askRepository,
  dataHostsOf,
  type ResolvedTarget,
  requirePeerUp,
  resolveTarget,
  sealingPassword,
} from './targets.ts'

const DAY_MS = 86_400_000
const DEFAULTS = {
  everyMs: DAY_MS,
  keep: { daily: 7, weekly: 4, monthly: 6 },
  verifyEveryMs: 30 * DAY_MS,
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
  if (named) {
    const target = { address: named.target.address, dataHosts: dataHostsOf(context.store, name) }
    await requireTargetApart(context, name, target, call.signal ?? new AbortController().signal)
  }
  const [probe, hosts] = await Promise.all([
    named && probeTarget(context, draft, named, call.signal),
    resticHostsOf(context, call.signal),
  ])
  const seals = needsSealing(context, draft.dumps)
  const hasExceptions = change.excludes?.some((pattern) => pattern.startsWith('!'))
  if (!change.dryRun) {
    if (named?.target.password === '') throw refused('the first target of a cluster needs a password')
    await context.levels.require(seals || hasExceptions ? LEVEL.backupProofs : LEVEL.backups, call)
    if (change.at) await context.levels.require(LEVEL.backupZones, call)
  }
  const decide = (): WriteDecision<PolicyOutline> => {
    const target = named && { ...named.target, hostKey: probe?.hostKey ?? null }
    const changed = changedPolicy(context, name, change, target, probe?.state === 'missing')
    const { policy, operations: sealing } = seals
      ? withSealedDumps(context, changed)
      : { policy: changed, operations: [] }
    const operations = [
      storingPolicy(context, policy),
      ...sealing,
      ...(named ? sealingPassword(context, named) : []),
    ]
    const answer = {
      ...outlineOf(context, policy, change),
      ...targetOutlineOf(context, policy, change, hosts),
      needsPassword: target?.password === '',
    }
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
  const target = {
    ...DEFAULTS,
    ...(name === CLUSTER_POLICY && { verifyEveryMs: null }),
    ...identity,
    ...access,
  }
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
    throw new ProjectError('PRJ_NOT_FOUND', `there is no project "${name}"`, {
      remedy: 'run `constellation projects` to see the names',
    })
  if (access && project?.current === null && project.rollout === null && project.move === null)
    throw refused(`no version of "${name}" has got healthy, so there is nothing to back up; deploy it first`)
  const groups = savedGroupsOf(name, store.projects.values.values())
  if (access && groups.some((each) => each.homes.length === 1 && access.address === dataHolderOf(each)))
    throw refused(
      `${access.address} has the data of "${name}", and would take its backups along`,
      'choose another host',
    )
  const policy = access ? withTarget(store, name, access, { nowMs, isEmpty }) : requirePolicy(old, name)
  if (policy.targets.length > TARGETS_MAX)
    throw refused(`a project has at most ${TARGETS_MAX} targets; drop one with --remove`)
  const removed = change.remove === undefined ? undefined : targetIn(policy, change.remove)
  const changed = (target: BackupTarget): BackupTarget =>
    access && access.address !== target.address ? target : withSchedules(target, change, nowMs)
  return {
    ...withTime(policy, change, nowMs),
    dumps: change.dumps?.map((dump) => withPresentMounts(dump, groups)) ?? policy.dumps,
    excludes: change.excludes ?? policy.excludes,
    targets: policy.targets.filter((each) => each !== removed).map(changed),
  }
}

/** Returns a target with the intervals and the retention that a change names. */
export function withSchedules(target: BackupTarget, change: PolicyChange, nowMs: number): BackupTarget {
    const { everyMs = target.everyMs, verifyEveryMs = target.verifyEveryMs, keep = target.keep } = change
    // Giving the verifications anew also makes them forget whether the application has once got healthy.
    const isSame = everyMs === target.everyMs && change.verifyEveryMs === undefined
    const next = { ...target, everyMs, verifyEveryMs, keep, sinceMs: isSame ? target.sinceMs : nowMs }
    if (change.verifyEveryMs === undefined) return next
    return verifyEveryMs === null
      ? { ...next, declinesVerification: true }
      : without(next, 'declinesVerification')
  }

/** Returns a policy with the time of day that a change names. @throws ProjectError `PRJ_REFUSED` for an unknown zone */
export function withTime(policy: BackupPolicy, { at, anchorMs }: PolicyChange, nowMs: number): BackupPolicy {
  if (at === undefined) return anchorMs === undefined ? policy : { ...without(policy, 'at'), anchorMs }
  if (timeZoneNamed(at.timeZone) === null)
    throw refused(`write a time zone such as Europe/Berlin; there is no ${JSON.stringify(at.timeZone)}`)
  return { ...policy, at, anchorMs: todayAt(at, nowMs) }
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
  const node = backupTasksOf(policy, NEW_QUEUE, cluster).find(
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
