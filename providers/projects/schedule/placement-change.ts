import { isDeepStrictEqual } from 'node:util'
import { abridged } from '../../../runtime/text.ts'
import { type ProjectError, refused, type Wording } from '../model/errors.ts'
import { addressOf, dataOfGroup } from '../model/groups.ts'
import { modeOf } from '../model/mode.ts'
import { recordWithAddress } from '../model/own-address.ts'
import { COPIES_ON_ALL } from '../model/placement-text.ts'
import type { Placement, Project } from '../model/project.ts'
import { copiesOf, isOnAll, namedHosts, newestShapeOf } from '../model/record.ts'
import type { Version } from '../model/version.ts'
import { advice, command, setTo, setting } from '../spec/remedy.ts'
import { type Cluster, type Node, nodeOf } from './cluster.ts'
import { isAmong, whyDown, whyNoAddress, whyNot } from './eligibility.ts'
import { setHomes, splitAdvice } from './homes.ts'
import { requireNoHostReplaced } from './host-values.ts'

const REASONS_SHOWN = 4

export const DEFAULT_PLACEMENT: Placement = {
  on: { kind: 'any' },
  copies: { min: 1, max: 1 },
  cpu: null,
  isOnce: false,
  failsBack: false,
}

/** Applies flags such as `--on` and `--copies` to a project's placement. @throws ProjectError `PRJ_REFUSED` if the settings contradict each other */
export function mergePlacement(old: Placement, change: Partial<Placement>): Placement {
  const { on = old.on, isOnce = old.isOnce, failsBack = old.failsBack, address = old.address } = change
  if (on.kind === 'all') {
    requireFitForAll({ ...change, isOnce, ...(address && { address }) })
    return { on, copies: COPIES_ON_ALL, cpu: null, isOnce, failsBack }
  }
  if (isOnAll(old)) return mergePlacement({ ...DEFAULT_PLACEMENT, failsBack }, change)
  const isNewList = on.kind === 'nodes' && !isDeepStrictEqual(on, old.on)
  // If the user chose fewer replicas with --copies than `--on` names hosts, that number also applies to a new list of hosts.
  const isChosen = old.on.kind === 'nodes' && namedHosts(old) === null
  const isOnEach = isNewList && !(isChosen && old.copies.max <= on.nodes.length)
  const count = change.isOnce || (isOnce && isNewList) ? 1 : isOnEach ? on.nodes.length : null
  const copies = change.copies ?? (count === null ? old.copies : { min: count, max: count })
  const isRange = copies.min < copies.max
  const cpu = change.cpu === undefined ? (isRange ? old.cpu : null) : change.cpu
  if (copies.min < 1 || copies.min > copies.max)
    throw refused(
      advice`${setting('copies')} takes a number from 1 on, or a range with the smaller number first, such as 2..5`,
    )
  if (isOnce && copies.max > 1)
    throw refused(
      advice`a project with ${setting('once')} has one copy; deploy it with ${setTo('once', false)} to have more`,
    )
  if (address && copies.max > 1)
    throw refused(
      `only one host can have ${address}, so the project can have only one copy`,
      advice`deploy with ${setTo('copies', { min: 1, max: 1 })}, or with ${setTo('address', null)}`,
    )
  if (isRange && cpu === null)
    throw refused(advice`a range of copies needs a load to scale towards, such as ${setting('cpu', '70')}`)
  if (!isRange && cpu !== null)
    throw refused(advice`${setting('cpu')} needs a range of copies, such as ${setting('copies', '2..5')}`)
  if (on.kind === 'nodes' && copies.max > on.nodes.length)
    throw refused(
      advice`each copy needs a host of its own, and ${setting('on')} names ${on.nodes.length}; name more, or deploy with ${setTo('on', { kind: 'any' })}`,
    )
  return { on, copies, cpu, isOnce, failsBack, ...(address && { address }) }
}

function requireFitForAll({ copies = COPIES_ON_ALL, cpu, isOnce, address }: Partial<Placement>): void {
  const conflict = (what: Wording, remedy: Wording): ProjectError =>
    refused(advice`${setting('on', 'all')} runs a copy on each host, ${what}`, remedy)
  if (isOnce)
    throw conflict(
      advice`and ${setting('once')} allows only one`,
      advice`deploy with ${setTo('once', false)}, or with ${setTo('on', { kind: 'any' })}`,
    )
  if (address)
    throw conflict(
      `and only one host can have ${address}`,
      advice`deploy with ${setTo('address', null)}, or with ${setTo('on', { kind: 'any' })}`,
    )
  if (cpu != null || !isDeepStrictEqual(copies, COPIES_ON_ALL))
    throw conflict(
      'so the number of copies cannot be chosen',
      advice`to choose it, deploy with ${setTo('on', { kind: 'any' })} or with the names of hosts`,
    )
}

/** Returns the error that refuses a standby for a project that runs on every host (`--on all`). */
export function refusedStandbyOnAll(): ProjectError {
  return refused(
    advice`${setTo('on', { kind: 'all' })} runs a copy on each host, and a project with a standby runs as one copy`,
    advice`leave out one of the two; an existing standby ends with a deploy that has only ${setTo('standby', false)}`,
  )
}

/**
 * Applies new placement settings to a project. If the project has local data and `--on` names a host for every replica, each named host is recorded as a
 * location of its data (`homes`).
 * @throws ProjectError `PRJ_REFUSED` if the placement would separate the project from its data, or add replicas that lack them
 */
export function applyPlacement(project: Project, placement: Placement, cluster: Cluster): Project {
  if (isOnAll(placement) && project.standby !== undefined) throw refusedStandbyOnAll()
  if (isOnAll(placement)) return { ...project, placement }
  requireNoHostReplaced(project, placement)
  switch (modeOf(project).kind) {
    case 'floating':
    case 'guarded':
    case 'pinned':
      return { ...project, placement }
    case 'local-data':
    case 'standby':
    case 'armed-standby':
      return withPlacementAtHomes(project, placement, cluster)
  }
}

function withPlacementAtHomes(project: Project, placement: Placement, cluster: Cluster): Project {
  const next = { ...project, placement }
  const homes = project.homes.map(({ node }) => node)
  const named = namedHosts(placement)
  if (named?.some((node) => homes.includes(node))) return setHomes(next, named)
  const where = `the data of "${project.name}" are on ${homes.join(', ')}`
  if (named === null && modeOf(project).hasDataPerCopy)
    throw refused(
      advice`${where}, and each host has its own; name those that should run it with ${setting('on')}`,
    )
  const shape = newestShapeOf(project)
  const split = shape && splitAdvice(placement, dataOfGroup(project).keys, shape)
  if (named === null && placement.copies.max > 1)
    throw refused(
      advice`${where}, and another copy would begin empty; ${split ?? advice`keep ${setTo('copies', { min: 1, max: 1 })}, or first deploy a version that lists the data as shared or disposable under x-constellation`}`,
    )
  const { on } = placement
  const isAllowed = (name: string): boolean => {
    const node = nodeOf(cluster, name)
    return on.kind === 'nodes' ? on.nodes.includes(name) : node === undefined || isAmong(on, node)
  }
  if (isDeepStrictEqual(on, project.placement.on) && named === null) return next
  if (homes.every(isAllowed)) return next
  // Only a project that has run can be moved.
  const first =
    project.current === null
      ? advice`first deploy it with ${setTo('on', { kind: 'nodes', nodes: homes.slice(0, 1) })}, and then `
      : ''
  throw refused(
    advice`${where}, which ${setting('on')} leaves out; ${first}take them along with ${command`projects move ${project.name} NODE`}`,
  )
}

/** Checks the hosts that a command adds to `--on`. @throws ProjectError `PRJ_REFUSED` if a host is unknown or runs no projects */
export function requireKnownHosts(placement: Placement, old: Placement, cluster: Cluster): void {
  const before = old.on.kind === 'nodes' ? old.on.nodes : []
  for (const name of placement.on.kind === 'nodes' ? placement.on.nodes : []) {
    const node = nodeOf(cluster, name)
    if (before.includes(name) || (node !== undefined && node.platform !== null)) continue
    throw refused(
      node === undefined
        ? `there is no node "${name}"; \`constellation members\` lists them`
        : advice`${whyDown(cluster, name)}; \`constellation doctor\` says more. Leave it out of ${setting('on')}, or run \`sudo constellation setup --projects\` there if it was never set up`,
    )
  }
}

/** Explains in one line why no host can take another replica of a project. */
export function whyNoHost(project: Project, cluster: Cluster): Wording {
  const { on } = project.placement
  const allowed = allowedNodes(project, cluster)
  if (allowed.length === 0)
    return on.kind === 'any' || on.kind === 'all'
      ? 'no host runs projects now; `constellation doctor` says if one has lost its engine, and `sudo constellation setup --projects` adds one'
      : advice`no host that runs projects matches ${setting('on')}`
  const reasons = allowed.flatMap(({ name }) => whyNot(project, name, cluster) ?? [])
  return reasons.length === 0 ? 'each of its hosts has a copy' : abridged(reasons, REASONS_SHOWN)
}

/** Tells whether `--on` allows some hosts and each of them could run the project, so that `whyNoHost` has no obstacle to name. */
export function isEveryHostEligible(project: Project, cluster: Cluster): boolean {
  const allowed = allowedNodes(project, cluster)
  return allowed.length > 0 && allowed.every(({ name }) => whyNot(project, name, cluster) === null)
}

function allowedNodes({ placement: { on } }: Project, cluster: Cluster): readonly Node[] {
  return cluster.nodes.filter((node) => isAmong(on, node) && (on.kind === 'nodes' || node.platform !== null))
}

/** Returns why a project cannot get its former IP address back on these hosts, as a sentence; null if it can. */
export function whyAddressCannotReturn(
  project: Project,
  address: string,
  hosts: readonly string[],
  cluster: Cluster,
): string | null {
  const other = recordWithAddress(
    address,
    cluster.projects.filter(({ name }) => name !== project.name),
  )
  if (other !== undefined) return `the project "${addressOf(other)}" has that address now`
  if (project.placement.copies.max > 1) return 'several copies cannot have one address'
  const placement = { ...project.placement, address }
  return hosts.flatMap((host) => whyNoAddress({ placement }, host, cluster) ?? [])[0] ?? null
}

/** Returns the error that refuses a rollback because the earlier version publishes ports on an IP address that the project cannot get back. */
export function refusedForAddress(address: string, why: string): ProjectError {
  return refused(
    `that version publishes ports on ${address}, but ${why}`,
    'deploy the files of that version with another address under `ports`',
  )
}

/**
 * Gives a project its former IP address back when a rollback begins, if the earlier version publishes ports on that address.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function restoreAddressOf(earlier: Version | undefined, project: Project, cluster: Cluster): Project {
  const { rollout, placement, versions } = project
  const address = earlier?.boundAddress
  if (rollout === null || address === undefined || address === placement.address) return project
  const hosts = copiesOf(project).map(({ node }) => node)
  const why = whyAddressCannotReturn(project, address, hosts, cluster)
  if (why !== null) throw refusedForAddress(address, why)
  const change = { boundAddress: address, replacedAddress: placement.address ?? null }
  return {
    ...project,
    versions: versions.map((each) => (each.number === rollout.to ? { ...each, ...change } : each)),
    placement: { ...placement, address },
    rollout: { ...rollout, placementBefore: placement },
  }
}
