import type { ForwardingObstacle } from '../../../../providers/forwarding/port.ts'
import { addressOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import { rangeText } from '../../../../providers/projects/model/ports/ranges.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { textFor } from '../../../../providers/projects/spec/remedy.ts'
import { listed } from '../../../../runtime/words.ts'
import type { Consequence, Judgement } from '../../../contract/consequence.ts'
import type { Forecast, Loss } from '../../../contract/forecast.ts'
import type { HeldAddress } from '../contract/surveys.ts'
import { unnamedPortsOf } from './detail.ts'
import type { RemedyCompletion } from './remedies.ts'
import { type PortStanding, portStandings, reachedAt, runningHosts } from './standing.ts'
import { adviceOf, hostNetworkText, mayHaveAddress, ownAddressAdvice } from './texts.ts'

/** Where the projects and the floating addresses would be after a supposed loss of hosts. */
interface Aftermath extends Pick<Loss, 'hasQuorum'> {
  hostsOf(record: Project): readonly string[]
  holderOf(held: HeldAddress): string | null
}

/** Predicts what a loss of hosts does to the published ports that Traefik does not serve, at each address at which clients may use them. */
export function portForecast(
  records: readonly Project[],
  floating: readonly HeldAddress[],
  obstacles: readonly ForwardingObstacle[] = [],
  completion?: RemedyCompletion,
): Forecast {
  const all = portStandings(records, floating)
  const judge = (port: PortStanding, after: Aftermath): readonly Consequence[] => {
    const { owner, staysBehind, isHostEntrance, addresses } = port
    const at = (address: string, judgement: Judgement, isLeft = false): Consequence => ({
      kind: 'port',
      name: `${address}:${rangeText(port)}`,
      projects: [projectOf(owner)],
      ...judgement,
      ...(isLeft && judgement.outcome !== 'holds' && { staysBehind: true }),
    })
    const own = owner.placement.address
    if (port.cause === 'own-address' && own !== undefined) return [at(own, atOwnAddress(owner, after))]
    const steps = staysBehind || isHostEntrance ? remediesOf(port, all, floating, completion) : []
    const remedy = steps.length > 0 && { remedy: steps.join('\n') }
    if (isHostEntrance) {
      const hosts = after.hostsOf(owner).filter((host) => !runningHosts(owner).includes(host))
      const text = `it stays behind; "${addressOf(owner)}" then publishes it only on ${listed(hosts)}`
      return hosts.length > 0 ? [at(String(port.boundTo), { outcome: 'reduced', text, ...remedy }, true)] : []
    }
    if (floating.length === 0) {
      const hosts = after.hostsOf(owner)
      const left =
        staysBehind && hosts.length > 0 ? runningHosts(owner).filter((host) => !hosts.includes(host)) : []
      const text = `it stays behind; clients of "${addressOf(owner)}" must use ${listed(hosts)} instead`
      return left.map((host) => at(host, { outcome: 'reduced', text, ...remedy }, true))
    }
    return floating
      .filter(({ address }) => staysBehind || addresses.includes(address))
      .map((held) =>
        at(
          held.address,
          {
            ...atFloating(port, held, after, obstacles),
            ...(!addresses.includes(held.address) && remedy),
          },
          !addresses.includes(held.address),
        ),
      )
  }
  return (loss, earlier) => {
    const about = (kind: Consequence['kind'], name?: string) =>
      earlier.find((each) => each.kind === kind && each.name === name)
    // If it is unknown what the loss of hosts does to the projects, nothing can be predicted for their ports either.
    if (about('project')?.outcome === 'unknown') return []
    const hostsAfter = (before: readonly string[], found: Consequence | undefined): readonly string[] =>
      found?.outcome === 'down'
        ? []
        : [...(found?.to ?? []), ...before.filter((host) => loss.remaining.has(host))]
    const after: Aftermath = {
      hasQuorum: loss.hasQuorum,
      hostsOf: (record) => hostsAfter(runningHosts(record), about('project', addressOf(record))),
      holderOf: ({ address, holder }) =>
        hostsAfter(holder === null ? [] : [holder], about('address', address))[0] ?? null,
    }
    const published = all
      .filter(({ owner, isRouted }) => !isRouted && runningHosts(owner).length > 0)
      .filter(({ owner }) => about('project', addressOf(owner))?.outcome !== 'already-down')
      .flatMap((port) => judge(port, after))
    return [...published, ...records.flatMap((record) => onHostNetwork(record, after, completion))]
  }
}

/** Names the services with `network_mode: host` and unlisted ports, if their project would go on on another host. */
function onHostNetwork(
  record: Project,
  after: Aftermath,
  completion: RemedyCompletion | undefined,
): readonly Consequence[] {
  const hosts = after.hostsOf(record)
  if (hosts.every((host) => runningHosts(record).includes(host))) return []
  return unnamedPortsOf(record, completion).map(({ service, advice }) => ({
    kind: 'port',
    name: `of ${projectOf(record)}/${service}`,
    projects: [projectOf(record)],
    outcome: 'reduced',
    text: `it stays behind, since ${hostNetworkText(service)}; its clients must use ${listed(hosts)} instead`,
    staysBehind: true,
    ...(advice.length > 0 && { remedy: advice.join('\n') }),
  }))
}

function remediesOf(
  port: PortStanding,
  all: readonly PortStanding[],
  floating: readonly HeldAddress[],
  completion: RemedyCompletion | undefined,
): readonly string[] {
  if (port.cause !== 'no-address')
    return adviceOf(port, all, floating, completion).map((each) => textFor(port.owner, each))
  return [
    'run `sudo constellation setup --address ADDRESS --open-ports` on each host, for a floating address that forwards it',
    ...(mayHaveAddress(port.owner) ? [ownAddressAdvice(port.owner, completion)] : []),
  ]
}

function atOwnAddress(owner: Project, after: Aftermath): Judgement {
  const name = `"${addressOf(owner)}"`
  const [host] = after.hostsOf(owner)
  if (host === undefined) return { outcome: 'down', text: `${name} is down` }
  if (!after.hasQuorum)
    return { outcome: 'down', text: `no host has the address of ${name} without a quorum` }
  return runningHosts(owner).includes(host)
    ? { outcome: 'holds', text: `it stays with ${name} on ${host}` }
    : { outcome: 'moves', text: `it follows ${name} to ${host}`, to: [host] }
}

function atFloating(
  port: PortStanding,
  held: HeldAddress,
  after: Aftermath,
  obstacles: readonly ForwardingObstacle[],
): Judgement {
  const name = `"${addressOf(port.owner)}"`
  const faultOf = (holder: string | null, hostsOf: Aftermath['hostsOf']): string | null => {
    const hosts = hostsOf(port.owner)
    if (hosts.length === 0) return `${name} is down`
    if (holder === null) return `no host serves this address for ${name}`
    const reached = reachedAt({ ...held, holder }, port, hostsOf)
    if (reached === undefined)
      return `it stays behind: ${name} is on ${listed(hosts)}, and the address on ${holder}`
    if (reached !== port.owner) return `it leads to the project "${projectOf(reached)}", not to ${name}`
    if (hosts.includes(holder)) return null
    const obstacle = obstacles.find(
      (each) =>
        each.node === holder &&
        each.protocol === port.protocol &&
        each.port >= port.first &&
        each.port <= port.last,
    )
    return obstacle ? `${holder} cannot forward it to ${name}: ${obstacle.why}` : null
  }
  const [holder, hosts] = [after.holderOf(held), after.hostsOf(port.owner)]
  const fault = faultOf(holder, after.hostsOf)
  if (fault !== null)
    return { outcome: faultOf(held.holder, runningHosts) === null ? 'down' : 'already-down', text: fault }
  const stays = holder === held.holder && hosts.every((host) => runningHosts(port.owner).includes(host))
  return port.addresses.includes(held.address)
    ? { outcome: stays ? 'holds' : 'moves', text: `it is forwarded to ${name} on ${listed(hosts)}` }
    : {
        outcome: stays ? 'holds' : 'reduced',
        text: `it stays behind unless ${name} and the address are both on ${holder}`,
      }
}
