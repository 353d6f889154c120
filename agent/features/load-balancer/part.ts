import type { Host } from '../../contract/host.ts'
import { ingressFindings, ingressSummary } from './findings.ts'
import { addressLease, LoadBalancer } from './load-balancer.ts'
import { IngressPlacement } from './placement.ts'
import type { LbConfig } from './settings.ts'

/** Places `lb_leader` on a node that can serve visitors, and has the floating addresses follow their leases. */
export function setUp(host: Host<LbConfig>): void {
  const { leases, membership, client } = host
  const { addresses, minHoldMs } = host.options()
  const names = [...new Set(['lb_leader', ...addresses.map(addressLease)])]
  const placement = new IngressPlacement(
    { names, minHoldMs },
    { membership, status: () => client.status(), leases: () => leases.list(), now: host.clock.now },
  )
  host.onConfig(() => placement.configure(host.options()))
  for (const name of names) leases.define(name, { placement })
  const balancer = new LoadBalancer(host)
  leases.annotate((lease) => balancer.describe(lease))
  // Visitors come to the holder only by a floating address or by public DNS.
  const isUsed = (): boolean =>
    addresses.length > 0 || membership.members().some(({ meta }) => meta.dns !== undefined)
  leases.annotate((lease) => (lease.name !== 'lb_leader' || isUsed() ? lease : { ...lease, idle: true }))
  host.findings.add({
    find: () => ingressFindings(host.node, balancer.ingress()),
    summaries: () => [ingressSummary(balancer.ingress())],
    onChange: (listener) => leases.onChange(listener),
  })
  host.run('the load balancer', balancer, { handsOver: true })
}
