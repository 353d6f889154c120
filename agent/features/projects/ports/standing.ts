import { projectOf } from '../../../../providers/projects/model/groups.ts'
import { type PortCause, type PortFate, portFates } from '../../../../providers/projects/model/ports/fates.ts'
import { indexRanges } from '../../../../providers/projects/model/ports/ranges.ts'
import { forwardOf } from '../../../../providers/projects/model/ports/requests.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { hasRoutedService } from '../../../../providers/projects/model/record.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Host } from '../../../contract/host.ts'
import { addressLease, LB_SETTINGS } from '../../load-balancer/settings.ts'
import type { HeldAddress } from '../contract/surveys.ts'

/* Published ports, and whether a floating address forwards them. This file works out each port's state, which the other files put into words. */

/** A published port or port range, with the project that owns it and the other projects that compete for it. */
export interface PortStanding extends PortFate {
  readonly owner: Project
  /** The records of other projects that publish the same ports on all addresses. */
  readonly rivals: readonly Project[]
  /** The other projects that published the same ports later than this project. The floating addresses never lead to them. */
  readonly laterRivals: readonly Project[]
  /** True if clients lose the ports when the project moves: neither a floating address nor Traefik serves them, and the user has not opted out. */
  readonly staysBehind: boolean
  /** True if the ports are bound to one address of the host and the project has no route. Its visitors then come through a program on that host, such as a proxy. */
  readonly isHostEntrance: boolean
}

/** The reasons why a port is not forwarded, other than the user's choice. `unread` (not examined yet) is omitted: the port may be on loopback. */
const UNCHOSEN: readonly (PortCause | null)[] = [
  'existing',
  'mail',
  'dns',
  'public',
  'too-many',
  'host-network',
  'no-address',
  'taken',
]

/** Returns the floating addresses of `lb.address`, each with the host that holds it as far as this node knows. */
export function heldAddresses(host: Pick<Host, 'config' | 'leases'>): readonly HeldAddress[] {
  return optionsOf(host.config(), LB_SETTINGS).addresses.map((address, position) => ({
    address,
    holder: host.leases.list().find(({ name }) => name === addressLease(address, position))?.holder ?? null,
  }))
}

/** Returns the published ports of all projects, each with how it is forwarded and which other projects compete for it. */
export function portStandings(
  records: readonly Project[],
  floating: readonly HeldAddress[],
): readonly PortStanding[] {
  const byName = new Map(records.map((record) => [record.name, record]))
  const fates = portFates(
    records,
    floating.map(({ address }) => address),
  ).map((fate) => ({ ...fate, owner: byName.get(fate.record) as Project }))
  const openAt = indexRanges(fates.filter(({ boundTo }) => boundTo === undefined))
  const routed = new Set(records.filter(hasRoutedService).map(projectOf))
  return fates.map((fate) => {
    const rivals = openAt(fate).filter((each) => projectOf(each.owner) !== projectOf(fate.owner))
    const passesBetweenGroups =
      fate.cause === 'taken' && !rivals.some(({ record }) => record === fate.takenBy)
    return {
      ...fate,
      rivals: [...new Set(rivals.map(({ owner }) => owner))],
      laterRivals: rivals.flatMap(({ owner, takenBy }) => (takenBy === fate.record ? owner : [])),
      staysBehind: !fate.isRouted && !passesBetweenGroups && isUnchosen(fate, fate.owner),
      isHostEntrance:
        fate.cause === 'bound' &&
        !routed.has(projectOf(fate.owner)) &&
        forwardOf(fate.owner)?.includes('auto') !== false,
    }
  })
}

function isUnchosen({ cause, first, isRequested }: PortFate, owner: Project): boolean {
  if (cause !== 'cluster') return UNCHOSEN.includes(cause)
  // Traefik's ports 80 and 443 are left out here, because the deploy plan has separate remarks about them.
  return first !== 80 && first !== 443 && (isRequested || forwardOf(owner)?.includes('auto') !== false)
}

/** Returns the hosts that the scheduler has told to run a project. */
export function runningHosts({ assignments, wanted }: Project): readonly string[] {
  return assignments.flatMap(({ node, version }) => (version !== null && wanted === 'running' ? node : []))
}

/**
 * Returns the project that clients reach at some ports of a floating address; undefined if none. That is the project that
 * published the ports first. If no project claims them, a container on the host that holds the address gets the traffic.
 */
export function reachedAt(
  { address, holder }: HeldAddress,
  { owner, rivals, laterRivals, takenBy, addresses }: PortStanding,
  hostsOf: (record: Project) => readonly string[] = runningHosts,
): Project | undefined {
  if (holder === null) return undefined
  const first = rivals.find(({ name }) => name === takenBy)
  if (first !== undefined) return first
  const local = [owner, ...rivals].find(
    (record) => !laterRivals.includes(record) && hostsOf(record).includes(holder),
  )
  return local ?? (addresses.includes(address) ? owner : undefined)
}
