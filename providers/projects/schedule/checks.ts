import { type Action, type Activity, conflictOf, operationText } from '../model/conflicts.ts'
import { busy, type ProjectError, refused } from '../model/errors.ts'
import { isSplit, projectOf } from '../model/groups.ts'
import { type ModeKind, modeOf } from '../model/mode.ts'
import { bindingOf } from '../model/own-address.ts'
import type { Move, Placement, Project, Rollout } from '../model/project.ts'
import {
  copiesOf,
  hasRoutedService,
  isOnAll,
  isRemoved,
  liveVersions,
  replaceHost,
  versionOf,
  without,
} from '../model/record.ts'
import { advice, command, setTo, setting } from '../spec/remedy.ts'
import { type Cluster, nodeOf, statusOf } from './cluster.ts'
import { isKeptOffByCordon, whyDown, whyNot, whyUnfit } from './eligibility.ts'
import { requireTied } from './host-values.ts'
import { whyNoMemory } from './memory.ts'
import { applyPlacement, whyNoHost } from './placement-change.ts'
import { place } from './placing.ts'
import { otherHost, refusedByHosts } from './port-clash.ts'
import { isExpendable } from './regrouping.ts'

/* The preconditions that several commands share. */

/** Refuses a command that conflicts with a project's rollout, move or release in progress (`model/conflicts.ts`). @throws ProjectError `PRJ_BUSY` */
export function requireAllowed(action: Action, project: Project): void {
  const activity = conflictOf(action, project)
  if (activity !== null) throw busyWith(activity, project)
}

/** Returns the error which says that a project is busy with a rollout, move, restore or release, and how a user can end that. */
export function busyWith(activity: Activity, project: Project): ProjectError {
  const name = projectOf(project)

  if (activity === 'release')
    return busy(
      `"${name}" is being released to "${project.release?.folder}" on ${project.release?.node}; \`sudo constellation projects release ${name}\` waits for the end of that`,
    )
  if (activity === 'operation') {
    const move = project.move as Move
    const way =
      move.step === 'starting'
        ? ''
        : `, or give it up with \`sudo constellation projects move ${project.name} ${move.from}\``
    return busy(`"${project.name}" ${operationText(move)}; wait for that${way}`)
  }
  const { to, step } = project.rollout as Rollout
  const [version, end] = [`version ${to} of "${name}"`, command`projects rollback ${name}`]
  if (step === 'waiting')
    return busy(`${version} waits for \`sudo constellation projects promote ${name}\` or ${end}`)
  if (step === 'rolling-back') return busy(`${version} is being rolled back; try again in a moment`)
  return busy(`${version} is rolling out; wait for it, or end it with ${end}`)
}

/** Refuses a command for a project that is being removed, also as part of a release to plain Compose. @throws ProjectError `PRJ_REFUSED`, `PRJ_BUSY` */
export function requireNotRemoved(project: Project): void {
  if (!isRemoved(project)) return
  throw project.release
    ? busyWith('release', project)
    : refused(`"${project.name}" is being removed; deploy it to have it again`)
}

/**
 * Refuses `--once` (never run twice at a time) while an unreachable host may still run a replica that has since been replaced. No lease stops that replica,
 * and the scheduler no longer waits for it to stop.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function requireNoStrayCopy({ name, assignments }: Project, cluster: Cluster): void {
  for (const { node, running } of cluster.reportsOf(name).values()) {
    const isAwaited = assignments.some(
      (each) => each.node === node && (each.mayRunUnguarded || each.isGuarded),
    )
    if (running === null || isAwaited || ['up', 'gone'].includes(statusOf(cluster, node))) continue
    throw refused(
      advice`${whyDown(cluster, node)}, and may still run a copy of "${name}"; add ${setTo('once', true)} when it is back, or after ${command`forget ${node}`} if it is off for good`,
    )
  }
}

/**
 * Changes a project's placement (hosts, replica count, address) at once, without a rollout. The change stays even if a rollout in progress fails, except
 * that the old version gets back an address on which it publishes ports.
 * @throws ProjectError `PRJ_REFUSED`, `PRJ_BUSY`
 */
export function applyPlacementNow(project: Project, placement: Placement, cluster: Cluster): Project {
  const { rollout } = project
  if (rollout?.placementAfter !== undefined || rollout?.homes !== undefined)
    throw busy(`version ${rollout.to} of "${project.name}" changes its data or copies; wait for it`)
  // The hosts of `--on all` join a replica that runs, unless the first deploy has chosen them.
  if (rollout !== null && project.current === null && isOnAll(placement) && copiesOf(project).length === 0)
    throw busy(`the first deploy of "${project.name}" has no host yet`, 'deploy again once it has one')
  const address = versionOf(project, project.current)?.boundAddress
  const before = address !== undefined &&
    address !== placement.address &&
    placement.copies.max === 1 && { placementBefore: { ...placement, address } }
  const versions = project.versions.map((each) =>
    each.number === (rollout?.to ?? project.current)
      ? { ...each, ...bindingOf(each.shape, placement.address) }
      : each,
  )
  const next = {
    ...project,
    versions,
    rollout: rollout && { ...without(rollout, 'placementBefore'), ...before },
  }
  return validateProject(applyPlacement(next, placement, cluster), cluster)
}

/**
 * Checks that some host can run the project and that the rollout's strategy suits its services. Returns the record unchanged.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function validateProject(project: Project, cluster: Cluster): Project {
  if (isExpendable(project)) return project
  requireFitStrategy(project)
  requireTied(project)
  requireOneHolder(project)
  const { name } = project
  const hosts = copiesOf(place({ ...project, wanted: 'running' }, cluster)).map(({ node }) => node)
  const { pinnedHosts } = modeOf(project)
  const isPinned = pinnedHosts !== null
  for (const node of hosts.flatMap((host) => nodeOf(cluster, host) ?? [])) {
    const reason =
      whyUnfit(name, liveVersions(project), node, cluster) ?? whyNoMemory(project, node.name, cluster)
    const runsThere = copiesOf(project).some((copy) => copy.node === node.name && copy.version !== null)
    if (reason !== null && (isPinned || runsThere))
      throw refusedOn(node.name, reason, project, cluster, runsThere)
  }
  requireMemoryOnStandby(project, cluster)
  if (
    isPinned &&
    hosts.length > 0 &&
    project.rollout !== null &&
    !hosts.some((host) => statusOf(cluster, host) === 'up')
  )
    throw refused(
      `"${name}" is tied to ${hosts.join(', ')}, and ${whyDown(cluster, hosts[0] ?? '')}; try again when it is back`,
    )
  // A deploy may update a replica on a cordoned host, where the replica stays if no other host can take it.
  const isUsable = (host: string): boolean =>
    whyNot(project, host, cluster) === null ||
    (isKeptOffByCordon(project, host, cluster) && project.current !== null)
  if ((!isPinned || hosts.length === 0) && !hosts.some(isUsable))
    throw refusedByHosts(advice`no host can run "${name}": ${whyNoHost(project, cluster)}`, project, cluster)
  return project
}

/** Refuses several replicas of a service with a fixed IPv4 address in the new version, or in the running one unless scaling follows the rollout. */
function requireOneHolder(project: Project): void {
  const after = project.rollout?.placementAfter
  const fixed = liveVersions(project)
    .slice(after ? -1 : 0)
    .flatMap(({ shape }) => shape.services)
    .find((each) => each.hasFixedAddress)
  if (fixed !== undefined && (after ?? project.placement).copies.max > 1)
    throw refused(
      `"${fixed.name}" has an ipv4_address in a network that spans hosts, so it can have only one copy`,
      advice`remove the address, or give it one host, as with ${setting('on', 'HOST', fixed.name)}`,
    )
}

/** Returns the error for a host that cannot run a project. It advises `projects move` for an existing project, or `--on` for one without data. */
function refusedOn(
  host: string,
  reason: string,
  project: Project,
  cluster: Cluster,
  runsThere: boolean,
): ProjectError {
  const { hasLocalData, pinnedHosts } = modeOf(project)
  if (isOnAll(project.placement))
    return refusedByHosts(
      advice`${reason}; change that, or name the other hosts with ${setting('on')}`,
      project,
      cluster,
      [host],
    )
  const choose = `${reason}; change that, or choose another host with`
  if (hasLocalData || runsThere) {
    const message = cluster.projects.some((each) => each.name === project.name && !isRemoved(each))
      ? advice`${choose} ${command`projects move ${project.name} NODE`}`
      : `${reason}, and the data of "${project.name}" are on that host`
    return refusedByHosts(message, project, cluster, [host])
  }
  const others = project.current === null && pinnedHosts?.length === 1 ? cluster.nodes : []
  const free = others.find(({ name }) => whyNot(replaceHost(project, host, name), name, cluster) === null)
  return refusedByHosts(
    advice`${choose} ${setting('on')}`,
    project,
    cluster,
    [host],
    otherHost('on', host, free?.name),
  )
}

function requireMemoryOnStandby(project: Project, cluster: Cluster): void {
  const { standby, current } = project
  if (!standby?.isWanted || standby.node === null || current === null) return
  const reason = whyNoMemory(project, standby.node, cluster)
  if (reason !== null)
    throw refused(
      advice`the standby ${reason}; change that, or first deploy the running version with ${setting('standbyOn', 'NODE')}`,
    )
}

/** By project mode, why canary and `--keep-old` deploys are impossible even without `--once`; null if that depends only on the services. */
const WHY_NOT_TWO_VERSIONS: Readonly<Record<ModeKind, string | null>> = {
  floating: null,
  guarded: 'a single copy with shared data or a fixed address runs only once',
  pinned: null,
  'local-data': null,
  standby: null,
  'armed-standby': null,
}

function requireFitStrategy(project: Project): void {
  const kind = project.rollout?.strategy.kind ?? 'rolling'
  // A service group without Traefik routes runs one version at a time, even if the project's other groups run a canary.
  if (kind === 'rolling' || (isSplit(project) && !hasRoutedService(project))) return
  const refusal = (reason: string): ProjectError =>
    refused(`--${kind} runs two versions side by side, but ${reason}; deploy without it`)
  if (project.placement.isOnce) throw refusal('this project runs only once')
  const obstacle = WHY_NOT_TWO_VERSIONS[modeOf(project).kind]
  if (obstacle !== null) throw refusal(obstacle)
  for (const { number, shape } of liveVersions(project)) {
    const routed = shape.services.filter(({ isRouted }) => isRouted)
    if (routed.length === 0) throw refusal(`Traefik routes to no service of version ${number}`)
    const single = routed.find(({ stopsFirst }) => stopsFirst !== null)
    if (single !== undefined)
      throw refusal(`"${single.name}" of version ${number} cannot run twice: ${single.stopsFirst}`)
  }
}
