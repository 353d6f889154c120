import { projectOf } from '../../../../providers/projects/model/groups.ts'
import { rangeText } from '../../../../providers/projects/model/ports/ranges.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { isRemoved, liveVersions } from '../../../../providers/projects/model/record.ts'
import { textFor } from '../../../../providers/projects/spec/remedy.ts'
import type { ProjectPort } from '../../../contract/views.ts'
import type { PortDetail } from '../contract/schemas.ts'
import type { HeldAddress } from '../contract/surveys.ts'
import type { RemedyCompletion } from './remedies.ts'
import { portStandings, reachedAt, runningHosts } from './standing.ts'
import { adviceOf, fateText, hostNetworkText, mayHaveAddress, ownAddressAdvice } from './texts.ts'

/** Describes the published ports of some projects for users. @param all the records of all projects in the cluster, including `records` */
export function portDetails(
  records: readonly Project[],
  all: readonly Project[],
  floating: readonly HeldAddress[],
  completion?: RemedyCompletion,
): PortDetail[] {
  const standings = portStandings(all, floating)
  const published = standings
    .filter(({ owner }) => records.includes(owner))
    .map((port): PortDetail => {
      const { service, cause, staysBehind, isHostEntrance, owner } = port
      const { address } = owner.placement
      return {
        port: rangeText(port),
        service,
        addresses: cause === 'own-address' && address ? [address] : [...port.addresses],
        cause,
        text: fateText(port),
        advice: adviceOf(port, standings, floating, completion).map((each) => textFor(port.owner, each)),
        staysBehind: staysBehind || isHostEntrance,
      }
    })
  return [...published, ...records.flatMap((record) => unnamedPortsOf(record, completion))]
}

/** Lists "any port" for each service with `network_mode: host`, because the Compose files do not say on which ports it listens. */
export function unnamedPortsOf(record: Project, completion?: RemedyCompletion): readonly PortDetail[] {
  if (isRemoved(record) || record.placement.address !== undefined || record.forward?.includes('none'))
    return []
  return (liveVersions(record).at(-1)?.shape.services ?? [])
    .filter(({ isOnHostNetwork, isJob, ports }) => isOnHostNetwork && !isJob && ports.length === 0)
    .map(({ name: service }) => ({
      port: 'any port',
      service,
      addresses: [],
      cause: 'host-network',
      text: `stays behind in a move, since ${hostNetworkText(service)}`,
      advice: mayHaveAddress(record) ? [ownAddressAdvice(record, completion)] : [],
      staysBehind: true,
    }))
}

/** Lists, for a failover drill, the addresses at which clients use published ports that Traefik does not serve. A range counts as its first port. */
export function portsOfProjects(
  records: readonly Project[],
  floating: readonly HeldAddress[],
): readonly ProjectPort[] {
  return portStandings(records, floating).flatMap((port) => {
    const { owner, protocol, first, target, staysBehind, addresses } = port
    const hosts = runningHosts(owner)
    if (port.isRouted || hosts.length === 0) return []
    const project = projectOf(owner)
    const at = (host: string, whyUnreachable: string | null): ProjectPort => ({
      ...{ name: `${host}:${rangeText(port)}`, project, host, port: first, protocol },
      isDns: first === 53 || target === 53,
      whyUnreachable,
    })
    const own = owner.placement.address
    if (port.cause === 'own-address' && own !== undefined) return [at(own, null)]
    if (floating.length === 0)
      return staysBehind ? hosts.map((host) => at(host, `it stays behind when "${project}" moves`)) : []
    return floating
      .filter(({ address }) => staysBehind || addresses.includes(address))
      .map((held) =>
        at(held.address, reachedAt(held, port) === owner ? null : `it does not lead to "${project}"`),
      )
  })
}
