import type { AnyProxy } from '../../../../providers/reach/any/proxy.ts'
import type { Reach } from '../../../../providers/reach/reach.ts'
import type { Host } from '../../../contract/host.ts'
import { isBeyondNat } from '../any.ts'
import { listenCodes } from '../any-findings.ts'
import { hasTunnels, type ReachConfig } from '../settings.ts'
import type { ReachRouteContext } from './route.ts'

/** Gives the route the state of a running agent. */
export function reportContext(
  host: Host<ReachConfig>,
  { listeners, carriers }: Reach,
  proxy: AnyProxy,
): ReachRouteContext {
  const { node, membership, readiness } = host
  return {
    readiness,
    catalog: host.catalog.store,
    sources: () => ({
      node,
      proxy,
      domain: host.config().dns.domain.replace(/^\.|\.$/g, ''),
      hasTunnels: hasTunnels(host.config()),
      tunnelsOnly: host.options().tunnelsOnly,
      listenCodes: listenCodes(listeners),
      isBeyondNat: (id) => isBeyondNat(host, id),
      via(owner) {
        const ofCarrier = carriers.via(owner)
        // Without a carrier, the next one will probably take the way of the mesh.
        const relay = ofCarrier === undefined ? membership.via(owner) : ofCarrier
        return relay === null ? null : (membership.get(relay)?.name ?? null)
      },
    }),
  }
}
