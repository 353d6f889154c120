import type { ServiceInstance } from '../../../../discovery/catalog/types.ts'
import type { DockerReport } from '../../../../providers/docker/report.ts'
import type { ListedRefusal } from '../../../../providers/traefik/polls/refusals.ts'
import type { OwnRoutes } from '../../../contract/views.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { finding } from './codes.ts'

const TOKEN_FAULTS = {
  'no-token': 'it sends no token, and access control is on',
  'unknown-token': 'its token is unknown, revoked or expired',
  'weak-token': 'its token lacks the policy builtin/traefik',
} as const
const KEYS_REMEDY =
  'Run `sudo constellation setup` on that host. For a Traefik of your own, `constellation traefik config` shows where the secret goes.'

/** Traefiks that poll `node` and are refused. A stranger needs no token for this, so it is only a warning and is not quoted. */
export function refusalFindings(node: string, refusals: readonly ListedRefusal[]): readonly Finding[] {
  return refusals.map(({ address, isLocal, isStranger, status, cause, text }) => {
    const who = isLocal
      ? `Traefik on ${node} gets no routes`
      : `Traefik at ${address} gets no routes from ${node}`
    const about = {
      node,
      severity: isStranger ? 'warn' : 'fail',
      ...(!isLocal && { subject: address }),
    } as const
    const refused = `its polls are refused with ${status}`
    if (cause === 'keys')
      return finding('traefik-refused', {
        ...about,
        ...explained(who, `${refused}: ${text}`),
        remedy: KEYS_REMEDY,
      })
    if (cause !== 'host-name' && cause !== 'other')
      return finding('traefik-refused', {
        ...about,
        ...explained(who, `${refused}, because ${TOKEN_FAULTS[cause]}`),
      })
    const remedy = `${cause === 'host-name' ? 'Add the name that it asks to `http.hosts` and reload the agent, or correct' : 'Correct'} Traefik's \`providers.http\`: \`constellation traefik config\` prints one that works.`
    const detail = isStranger ? refused : `${refused}: ${text}`
    return finding('traefik-refused', { ...about, ...explained(who, detail), remedy })
  })
}

/** For a node whose Traefik is in a bridge network. `routed`: the instances of all nodes that have routes. */
export function bridgeFindings(
  node: string,
  routed: readonly Pick<ServiceInstance, 'name' | 'tunnels'>[],
): readonly Finding[] {
  const lost = routed.filter(({ tunnels }) => tunnels?.some(({ address }) => address.startsWith('127.')))
  const [first, ...more] = new Set(lost.map(({ name }) => name))
  if (first === undefined) return []
  const what = `"${first}"${more.length === 0 ? '' : ` and ${more.length} more`}`
  const seen = `Traefik on ${node} is in a bridge network, and cannot reach the tunnels to ${what}`
  return [finding('traefik-in-bridge', { node, seen })]
}

/** A Traefik that should poll its agent and does not. It is a failure on a host that gets the visitors. */
export function unfetchedFindings(
  node: string,
  routes: OwnRoutes | null,
  getsVisitors: boolean,
): readonly Finding[] {
  if (routes === null || routes.state === 'current') return []
  return [
    finding('traefik-not-fetching', {
      node,
      severity: getsVisitors ? 'fail' : 'warn',
      ...explained(`Traefik on ${node} does not fetch its routes`, routes.why),
    }),
  ]
}

/** Running Traefik containers with a Docker provider, on a host where that finds containers with routes. */
export function dockerProviderFindings(
  node: string,
  containers: DockerReport['containers'],
  isRouted: (instance: string) => boolean,
): readonly Finding[] {
  if (!containers.some(({ instance }) => instance !== null && isRouted(instance))) return []
  return containers.flatMap(({ name, state, traefik }) => {
    if (state !== 'running' || !traefik?.dockerProvider) return []
    const evidence = {
      setting: 'has its Docker provider on',
      socket: 'mounts the Docker socket, so its Docker provider is probably on',
    }[traefik.dockerProvider]
    return finding('traefik-docker-provider', {
      node,
      subject: name,
      ...explained(
        `Traefik "${name}" on ${node} ${evidence}`,
        'for a service with a copy on this host it uses only that copy',
      ),
    })
  })
}
