import { type TranslateOptions, translate } from '../docker/catalog/translate.ts'
import type { Container } from '../docker/engine/container.ts'
import type { ComposeFinding } from './finding.ts'
import type { ComposeNetwork, ComposeProject } from './project.ts'

const SPANNING = ['overlay', 'macvlan', 'ipvlan']

/** What the files show about the network in which a container is announced at `address`. */
export function announcedNetwork(
  { networks }: Container,
  address: string | undefined,
  project: ComposeProject,
): Pick<ComposeFinding, 'severity' | 'message'> | null {
  const found = networks.find(({ ipv4 }) => ipv4 === address)
  if (found === undefined) return null
  const { name } = found
  const { driver, hasSubnet } = described(name, project) ?? { driver: 'bridge', hasSubnet: false }
  if (driver === null)
    return {
      severity: 'note',
      message: `it is announced at its address in ${name}, which these files do not describe: if that is a bridge, publish the port instead`,
    }
  if (driver !== 'bridge') return null
  const what = `it is announced at its address in the bridge ${name}`
  return hasSubnet
    ? {
        severity: 'note',
        message: `${what}: each host needs a subnet of its own, and routes to those of the others`,
      }
    : {
        severity: 'error',
        message: `${what}, to which Docker gives the same addresses on each host: publish the port instead`,
      }
}

/** Completes the advice to publish a port with the settings that would also make it reachable. It tries each of them. */
export function otherWays(
  container: Container,
  port: string,
  project: ComposeProject,
  settings: TranslateOptions,
): string {
  const helps = (change: Partial<TranslateOptions>): boolean =>
    !translate(container, { ...settings, ...change }).problems.some(
      ({ code, about }) => code === 'unreachable' && about === port,
    )
  const spanning = container.networks.find(({ name }) =>
    SPANNING.includes(described(name, project)?.driver ?? ''),
  )
  return [
    spanning !== undefined &&
      helps({ routableNetworks: new Set([spanning.name]) }) &&
      `, or list ${spanning.name} in providers.docker.routable_networks`,
    helps({ tunnels: true }) && ', or add --tunnels if the cluster has providers.reach.tunnels',
  ]
    .filter(Boolean)
    .join('')
}

function described(name: string, { networks }: ComposeProject): ComposeNetwork | undefined {
  return networks.values().find((each) => each.name === name)
}
