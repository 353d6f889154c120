import type { ServiceInstance } from '../../discovery/catalog/types.ts'
import { LOOPBACK_RANGE, parseRange } from '../reach/addresses.ts'
import { OwnTunnels } from '../reach/tunnels/own-tunnels.ts'

/** The instance with the tunnels that the agent of a host would give it, if that is not behind NAT. Their addresses are examples. */
export function withTunnels(
  instance: ServiceInstance,
  {
    node,
    address,
    tunnels = false,
  }: { readonly node: string; readonly address: string; readonly tunnels?: boolean },
): ServiceInstance {
  return new OwnTunnels({
    owner: () => ({ name: node, address, isBehindNat: false }),
    options: () => ({ tunnels, tunnelsOnly: false, range: parseRange(LOOPBACK_RANGE), port: 8513 }),
    claims: { isTaken: () => false, hasLost: () => false },
  }).amend(instance)
}

/** The names of the endpoints that have a tunnel. */
export function tunnelledOf({ tunnels = [] }: ServiceInstance): readonly string[] {
  return tunnels.map(({ containerPort }) => `${containerPort}/tcp`)
}
