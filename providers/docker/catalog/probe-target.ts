import type { Endpoint } from '../../../discovery/catalog/types.ts'
import { formatHostPort } from '../../../discovery/host-port.ts'
import type { Container } from '../engine/container.ts'
import { CHECK_ELSEWHERE, type CheckWish, type ContainerWishes } from '../labels/labels.ts'
import type { DockerProblem } from '../labels/problem.ts'
import { type ContainerPlace, type ContainerReachability, placeFromHere } from './endpoints.ts'

/** What decides where a check of a label looks. */
export interface ProbeReach extends ContainerReachability {
  /** IP addresses of this host. */
  readonly ownAddresses?: ReadonlySet<string>
}

/** A check that the labels of a container ask for. */
export interface ProbeTarget extends CheckWish {
  /** On this host or at the container itself, whatever the labels say. */
  readonly place: ContainerPlace
}

/** The check that the labels ask for; null if they ask for none, or if it has no effect, which is a problem. */
export function probeTarget(
  container: Container,
  wishes: ContainerWishes,
  [main, endpoints]: readonly [Endpoint | null, readonly Endpoint[]],
  reach: ProbeReach,
): { readonly probe: ProbeTarget | null; readonly problems: readonly DockerProblem[] } {
  const { check } = wishes
  if (check === null) return { probe: null, problems: [] }
  const about = check.port === null ? `constellation.check.${check.kind}` : 'constellation.check.port'
  const problem = (what: string): DockerProblem => ({ code: 'unused', about, message: `${about} ${what}` })
  const endpoint =
    check.port === null
      ? main
      : endpoints.find(({ containerPort, protocol }) => containerPort === check.port && protocol === 'tcp')
  if (endpoint?.protocol !== 'tcp') {
    return { probe: null, problems: [problem('has no effect: the container has no such TCP port')] }
  }
  // The problem is already reported for the port.
  if (endpoint.problem !== undefined) return { probe: null, problems: [] }
  const place = placeFromHere(endpoint, container, wishes, reach)
  if (place === null) {
    return { probe: null, problems: [problem('has no effect: this host does not reach the port')] }
  }
  const { address } = wishes
  const isOwn = address === null || address === place.address || reach.ownAddresses?.has(address)
  if (isOwn) return { probe: { ...check, place }, problems: [] }
  const what = `looks at ${formatHostPort({ host: place.address, port: place.port })}, not at ${address} of constellation.address: ${CHECK_ELSEWHERE}`
  return { probe: { ...check, place }, problems: [problem(what)] }
}
