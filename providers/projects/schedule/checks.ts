import { ProjectError } from '../errors.ts'
import { type ModeKind, modeOf } from '../mode.ts'
import { isSplit } from '../model/groups.ts'
import { kindOfMove, POOL_MOVES } from '../operation.ts'
import type { Placement, Project } from '../project.ts'
import { copiesOf, isRemoved, liveVersions, without } from '../record.ts'
import { type Cluster, nodeOf, statusOf } from './cluster.ts'
import { isKeptOffByCordon, whyDown, whyNot, whyUnfit } from './eligibility.ts'
import { whyNoMemory } from './memory.ts'
import { refused, whyNoHost, withPlacement } from './placement-change.ts'
import { place } from './placing.ts'
import { isExpendable } from './regrouping.ts'

/* The preconditions that several commands share. */

/** Refuses a command for a project that is being handed to plain Compose. @throws ProjectError `PRJ_BUSY` */
export function requireNoRelease({ name, partOf = name, release }: Project): void {
  if (release !== undefined)
    throw new ProjectError(
      'PRJ_BUSY',
      `"${partOf}" is being released to "${release.folder}" on ${release.node}; \`constellation projects release ${partOf}\` waits for the end of that`,
    )
}

/** Refuses a command for a project that is being removed or released. @throws ProjectError `PRJ_REFUSED`, `PRJ_BUSY` */
export function requireNotRemoved(project: Project): void {
  // While the data leave their pool, the move refuses other commands, and a user may give it up.
  if (project.standby === undefined) requireNoRelease(project)
  if (isRemoved(project)) throw refused(`"${project.name}" is being removed; deploy it to have it again`)
}

/** Refuses a command during a rollout. @throws ProjectError `PRJ_BUSY` */
export function requireNoRollout({ name, rollout }: Project): void {
  if (rollout !== null)
    throw new ProjectError(
      'PRJ_BUSY',
      `version ${rollout.to} of "${name}" is rolling out; wait for it, or end it with \`constellation projects rollback ${name}\``,
    )
}

/** Refuses a command while the project is moving. @throws ProjectError `PRJ_BUSY` */
export function requireNoMove({ name, move }: Project): void {
  if (move === null) return
  const way =
    move.step === 'starting'
      ? ''
      : `, or give it up with \`constellation projects move ${name} ${move.from}\``
  const kind = kindOfMove(move)
  const doing =
    kind === undefined ? `is moving to ${move.to}` : `is in the middle of ${POOL_MOVES[kind].name}`
  throw new ProjectError('PRJ_BUSY', `"${name}" ${doing}; wait for that${way}`)
}

/**
 * Refuses `--once` while an unreachable host may still run a copy that has since been replaced. That copy has no guard, and the record
 * no longer waits for it to stop.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function requireNoStrayCopy({ name, assignments }: Project, cluster: Cluster): void {
  for (const { node, running } of cluster.reportsOf(name).values()) {
    const isAwaited = assignments.some(
      (each) => each.node === node && (each.mayRunUnguarded || each.isGuarded),
    )
    if (running === null || isAwaited || ['up', 'gone'].includes(statusOf(cluster, node))) continue
    throw refused(
      `${whyDown(cluster, node)}, and may still run a copy of "${name}"; add --once when it is back, or after \`sudo constellation forget ${node}\` if it is off for good`,
    )
  }
}

/**
 * Applies a placement immediately. The placement stays even if a rollout in progress fails.
 * @throws ProjectError `PRJ_REFUSED`, `PRJ_BUSY`
 */
export function placed(project: Project, placement: Placement, cluster: Cluster): Project {
  const { rollout } = project
  if (rollout?.placementAfter !== undefined || rollout?.homes !== undefined)
    throw new ProjectError(
      'PRJ_BUSY',
      `version ${rollout.to} of "${project.name}" changes its data or copies; wait for it`,
    )
  const next = { ...project, rollout: rollout && without(rollout, 'placementBefore') }
  return checked(withPlacement(next, placement, cluster), cluster)
}

/**
 * Checks that some host can run the project and that the rollout's strategy suits its services. Returns the record unchanged.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function checked(project: Project, cluster: Cluster): Project {
  if (isExpendable(project)) return project
  requireFitStrategy(project)
  const { name } = project
  const hosts = copiesOf(place({ ...project, wanted: 'running' }, cluster)).map(({ node }) => node)
  const { pinnedHosts, hasLocalData } = modeOf(project)
  const isPinned = pinnedHosts !== null
  for (const node of hosts.flatMap((host) => nodeOf(cluster, host) ?? [])) {
    const reason =
      whyUnfit(name, liveVersions(project), node, cluster) ?? whyNoMemory(project, node.name, cluster)
    const runsThere = copiesOf(project).some((copy) => copy.node === node.name && copy.version !== null)
    if (reason !== null && (isPinned || runsThere))
      throw refused(
        `${reason}; change that, or choose another host with ${runsThere || hasLocalData ? `\`constellation projects move ${name} NODE\`` : '--on'}`,
      )
  }
  requireMemoryOnStandby(project, cluster)
  if (isPinned && project.rollout !== null && !hosts.some((host) => statusOf(cluster, host) === 'up'))
    throw refused(
      `"${name}" is tied to ${hosts.join(', ')}, and ${whyDown(cluster, hosts[0] ?? '')}; try again when it is back`,
    )
  // A copy that runs on a cordoned host, for want of another, can still be updated.
  const isUsable = (host: string): boolean =>
    whyNot(project, host, cluster) === null ||
    (isKeptOffByCordon(project, host, cluster) && project.current !== null)
  if (!isPinned && !hosts.some(isUsable))
    throw refused(`no host can run "${name}": ${whyNoHost(project, cluster)}`)
  return project
}

function requireMemoryOnStandby(project: Project, cluster: Cluster): void {
  const { standby, current } = project
  if (!standby?.isWanted || standby.node === null || current === null) return
  const reason = whyNoMemory(project, standby.node, cluster)
  if (reason !== null)
    throw refused(
      `the standby ${reason}; change that, or first deploy the running version with --standby-on NODE`,
    )
}

/** Why a project without `--once` cannot run two versions side by side; null if that depends only on its services. */
const WHY_NOT_TWO_VERSIONS: Readonly<Record<ModeKind, string | null>> = {
  floating: null,
  guarded: 'a single copy with shared data runs only once',
  pinned: null,
  'local-data': null,
  standby: null,
  'armed-standby': null,
}

function requireFitStrategy(project: Project): void {
  const kind = project.rollout?.strategy.kind ?? 'rolling'
  // A group without routes runs one version at a time, whatever the others do.
  const hasRoutes = liveVersions(project).some(({ shape }) => shape.services.some(({ isRouted }) => isRouted))
  if (kind === 'rolling' || (isSplit(project) && !hasRoutes)) return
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
