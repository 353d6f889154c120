import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Assignment, ChangeOutcome, Placement, Project, Rollout } from './project.ts'
import type { Routing } from './routing.ts'
import type { CanarySteps, Strategy } from './strategy.ts'
import type { ProjectShape, Version } from './version.ts'

/* Pure functions that read the record of a project or return a changed record. They need no knowledge of the cluster. */

const byHostModule = onFirstUse<typeof import('./by-host.ts')>(import.meta, './by-host.ts')

const VERSIONS_KEPT = 10
/** All service groups of a split project are written in one transaction, so their version histories together must stay below this size. */
const SPLIT_HISTORY_BYTES = 512 << 10
const OUTCOMES_KEPT = 10
const CANARY_STALLED_MS = 15 * 60_000

export function versionOf(project: Project, number: number | null): Version | undefined {
  return project.versions.find((version) => version.number === number)
}

/**
 * Returns the current version and the version that is rolling out. If there is neither, as after a failed first deploy, it returns the
 * newest version.
 */
export function liveVersions(project: Project): readonly Version[] {
  const live = project.versions.filter(
    ({ number }) => number === project.current || number === project.rollout?.to,
  )
  return live.length > 0 ? live : project.versions.slice(-1)
}

/** Tells whether Traefik has a route to a service of one of the project's live versions. */
export function hasRoutedService(project: Project): boolean {
  return liveVersions(project).some(({ shape }) => shape.services.some(({ isRouted }) => isRouted))
}

/** Returns the summary (services, data, routing) of the project's version that is rolling out, or else of its current version. */
export function newestShapeOf(project: Project): ProjectShape | undefined {
  return liveVersions(project).at(-1)?.shape
}

/** Returns the version that runs all of a project's services: the current one, or a new one that has all traffic and awaits `promote`. */
export function servingVersionOf(project: Project): Version | undefined {
  const { current, rollout } = project
  return versionOf(
    project,
    rollout?.step === 'waiting' && rollout.phase === 'switched' ? rollout.to : current,
  )
}

/** Returns the names of the sources, such as Git repositories, that these deployed versions mount, sorted and without duplicates. */
export function mountedBy(versions: readonly Pick<Version, 'shape'>[]): readonly string[] {
  return [...new Set(versions.flatMap(({ shape }) => Object.values(shape.sources ?? {})))].sort()
}

/** Returns the names of the sources, such as Git repositories, from which a project is deployed automatically or which its containers mount. */
export function sourcesOf(project: Project): readonly string[] {
  return [...new Set([project.follows?.source ?? [], mountedBy(liveVersions(project))].flat())]
}

/** Tells whether a host has local data that the project uses. Data left behind by a replica that no longer runs there do not count. */
export function hasHomeOn({ homes }: Pick<Project, 'homes'>, node: string): boolean {
  return homes.some((home) => home.node === node)
}

/** Returns the host assignments of a project's regular replicas, without spare hosts and replicas that are about to stop. */
export function copiesOf(project: Project): readonly Assignment[] {
  return project.assignments.filter(({ role }) => role === undefined)
}

/** Returns the hosts that `--on` names if each of them must run a replica; otherwise null. */
export function namedHosts({ on, copies }: Placement): readonly string[] | null {
  return on.kind === 'nodes' && copies.min === on.nodes.length ? on.nodes : null
}

/** Tells whether a project is set to run a replica on each eligible host (`--on all`). */
export function isOnAll({ on }: Placement): boolean {
  return on.kind === 'all'
}

/** Returns the replicas whose health decides a rollout. Replicas on newly added hosts may fail due to their host, so they count only if all are new. */
export function establishedCopiesOf(project: Project): readonly Assignment[] {
  const established = copiesOf(project).filter(({ isJoining }) => !isJoining)
  return established.length > 0 ? established : copiesOf(project)
}

export function isRemoved({ wanted }: Project): boolean {
  return wanted === 'removed' || wanted === 'removed-with-data'
}

export function withoutRemoved(records: readonly Project[]): readonly Project[] {
  return records.filter((each) => !isRemoved(each))
}

/** Tells whether a project is only a temporary one, restored from a backup in order to verify that backup. */
export function isVerification({ versions }: Project): boolean {
  return versions.length > 0 && versions.every(({ shape }) => shape.isolation === 'verification')
}

/** Returns how many replicas a project should run: the number that autoscaling has chosen, within the configured minimum and maximum. */
export function copiesWanted({ placement: { copies }, scaledTo = 0 }: Project): number {
  return Math.min(copies.max, Math.max(copies.min, scaledTo))
}

/** Creates an assignment that tells a host to run nothing of a project yet. `assign` fills in its versions and its `generation` counter. */
export function newAssignment(node: string, nowMs: number): Assignment {
  return { node, version: null, prepare: [], beside: null, isGuarded: false, generation: 0, sinceMs: nowMs }
}

/** Returns a project's record in which the scheduler's assignment to one host is replaced or added. */
export function withAssignment(project: Project, assignment: Assignment): Project {
  const { assignments } = project
  return {
    ...project,
    assignments: assignments.some(({ node }) => node === assignment.node)
      ? assignments.map((each) => (each.node === assignment.node ? assignment : each))
      : [...assignments, assignment],
  }
}

/** Adds a deployed version to a project's record, and drops the oldest unused versions beyond `VERSIONS_KEPT`. */
export function addVersion(project: Project, version: Version): Project {
  const used = new Set([
    project.current,
    ...project.assignments.flatMap((each) => [each.version, ...each.prepare]),
  ])
  const unused = project.versions.filter(({ number }) => !used.has(number))
  const bytes = JSON.stringify(version).length * (version.shape.split?.groups.length ?? 0)
  const kept = Math.min(VERSIONS_KEPT, Math.floor(SPLIT_HISTORY_BYTES / bytes))
  const dropped = unused.slice(0, Math.max(0, project.versions.length + 1 - kept))
  // Unused versions drop their list of protected routes, which would multiply the record's size. A rollback rereads it from the Compose files.
  const history = project.versions
    .filter((each) => !dropped.includes(each))
    .map((each) =>
      unused.includes(each) && each.shape.guardedRoutes
        ? { ...each, shape: without(each.shape, 'guardedRoutes') }
        : each,
    )
  return { ...project, versions: [...history, version] }
}

export function addOutcome(project: Project, outcome: ChangeOutcome): Project {
  return { ...project, outcomes: [...project.outcomes, outcome].slice(-OUTCOMES_KEPT) }
}

/** Returns a shallow copy of an object without the given optional fields. */
export function without<T extends object>(value: T, ...fields: readonly (keyof T)[]): T {
  const copy = { ...value }
  for (const field of fields) delete copy[field]
  return copy
}

/** Returns the traffic steps of a canary that advances automatically by its request metrics; undefined for any other rollout strategy. */
export function stepsOf(strategy: Strategy): CanarySteps | undefined {
  return strategy.kind === 'canary' ? strategy.steps : undefined
}

/** Returns the percentage of the requests that the canary of a rollout gets now; 0 without a canary. */
export function canaryPercent({ strategy, canary }: Rollout): number {
  if (strategy.kind !== 'canary') return 0
  return strategy.steps?.later[(canary?.passed ?? 0) - 1] ?? strategy.percent
}

/** Tells whether a canary has been unable to advance for so long that a user should look at it. */
export function isCanaryStalled({ step, canary }: Rollout, nowMs: number): boolean {
  return step === 'waiting' && nowMs - (canary?.heldSinceMs ?? nowMs) >= CANARY_STALLED_MS
}

/** Records the data on the host `from` as stale, because its replica has moved to `to` and uses data that a user has accepted there at the time `at`. */
export function noteCopyReplaced(
  project: Project,
  from: string,
  to: string,
  at = project.homes.find(({ node }) => node === to)?.acceptedAt,
): Project {
  if (from === to || at === undefined) return project
  const others = (project.replacedCopies ?? []).filter(({ node }) => node !== from && node !== to)
  return { ...project, replacedCopies: [...others, { node: from, to, at }] }
}

/** Replaces the host `from` by `to` in a project's `--on` list and replica numbers, and forgets the project's old data on `to`, now stale. */
export function replaceHost(project: Project, from: string, to: string): Project {
  const { placement } = project
  const { on } = placement
  const number = project.copyNumbers?.[from]
  const next = {
    ...project,
    ...(number && { copyNumbers: { ...project.copyNumbers, [to]: number } }),
    formerHomes: (project.formerHomes ?? []).filter(({ node }) => node !== to),
  }
  if (on.kind !== 'nodes' || on.nodes.includes(to)) return next
  const nodes = on.nodes.includes(from)
    ? on.nodes.map((node) => (node === from ? to : node))
    : [...on.nodes, to]
  return { ...next, placement: { ...placement, on: { kind: 'nodes', nodes } } }
}

/** Makes the version that a restore has replaced the current one again. The version of the restore counts as failed. */
export function revertToVersion(project: Project, version: number): Project {
  const { current, failed = [] } = project
  if (current === null || current === version) return project
  return {
    ...project,
    current: version,
    placement: placementBackAt(project, version),
    failed: [...failed, current],
  }
}

/** Returns the placement for an earlier version that becomes current again, with the project's floating IP as it was in that version. */
export function placementBackAt({ placement, versions, failed }: Project, version: number): Placement {
  const address = versions.find(
    ({ number, replacedAddress }) =>
      number > version && replacedAddress !== undefined && !failed?.includes(number),
  )?.replacedAddress
  if (address === undefined) return placement
  return address === null ? without(placement, 'address') : { ...placement, address }
}

/** Tells whether the Compose files of any of these deployed versions use variables whose values differ by host. */
export function differsByHost(versions: readonly Pick<Version, 'shape'>[]): boolean {
  return versions.some(({ shape }) => shape?.byHost !== undefined)
}

/** Tells whether any volume name or bind-mount path in these deployed versions differs by host. */
export function hasDataByHost(versions: readonly Pick<Version, 'shape'>[]): boolean {
  return versions.some(({ shape }) => (shape.byHost?.data.length ?? 0) > 0)
}

/** Returns a project's record as one host sees it: with that host's variables, volume names and paths filled in. Never store the result. */
export function recordOn<T extends Project | undefined>(project: T, node: string): T | Project {
  return project && differsByHost(project.versions) ? byHostModule().withShapesOn(project, node) : project
}

/** Returns the records of all projects as one host sees them, with that host's variables filled in. Never store the result. */
export function recordsOn(
  projects: ReadonlyMap<string, Project>,
  node: string,
): ReadonlyMap<string, Project> {
  return new Map(projects.entries().map(([name, project]) => [name, recordOn(project, node)]))
}

/** Returns a project's record once for each host that has its data, with that host's paths; only the record itself if no path differs by host. */
export function recordsAtHomes(project: Project): readonly Project[] {
  if (!hasDataByHost(project.versions) || project.homes.length === 0) return [project]
  return project.homes.map((home) => ({ ...recordOn(project, home.node), homes: [home] }))
}

/** Returns the id of the last deploy's uploaded files if no version refers to them, as happens when that deploy changed only settings. */
export function declaredBundleOf({
  declared,
  versions,
}: Pick<Project, 'declared' | 'versions'>): string | undefined {
  return versions.some(({ bundle }) => bundle === declared?.bundle) ? undefined : declared?.bundle
}

/** Returns the project's version that runs or rolls out, whose settings the next deploy keeps. */
export function versionInForce(project: Project | undefined): Version | undefined {
  if (project === undefined || isRemoved(project)) return undefined
  return liveVersions(project).at(project.rollout?.step === 'rolling-back' ? 0 : -1)
}

/** Returns the domains and routing settings of the project's version that runs or rolls out. */
export function routingOf(project: Project | undefined): Routing | undefined {
  return versionInForce(project)?.shape.routing
}

/** Returns the hosts and the number of replicas that a project is set to have once its rollout, if any, has succeeded. */
export function placementAfter({ rollout, placement }: Project): Placement {
  return rollout?.placementAfter ?? placement
}
