import { Type } from 'typebox'
import type { CatalogContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'
import { CONSUL_SERVICE } from '../consul-service.ts'
import { DATACENTER } from '../json.ts'

/** Schema of operator/usage. */
const UsageSchema = Type.Object({
  Usage: Type.Record(
    Type.String(),
    Type.Object({
      Nodes: Type.Integer(),
      Services: Type.Integer(),
      ServiceInstances: Type.Integer(),
      ConnectServiceInstances: Type.Object({}),
      BillableServiceInstances: Type.Integer(),
    }),
  ),
  Index: Type.Integer(),
  LastContact: Type.Integer({ description: 'Milliseconds' }),
  KnownLeader: Type.Boolean(),
})

/** How much there is: /v1/operator/usage (Consul operator API), as this node's catalog has it. */
export function addUsageRoutes(routes: RouteTable, context: CatalogContext): void {
  const { catalog, consensus } = context
  routes.add({
    method: 'GET',
    url: '/v1/operator/usage',
    permission: 'operator:read',
    summary: 'Numbers of nodes, services and instances.',
    responses: { 200: { description: 'Usage', json: UsageSchema } },
    answer: () => {
      const { leader, lastContactMs } = consensus.status()
      const services = catalog.services()
      const instances = [...services.keys()].reduce((sum, name) => sum + catalog.instances(name).length, 0)
      return {
        Usage: {
          [DATACENTER]: {
            Nodes: catalog.nodes().length,
            Services: services.size,
            ServiceInstances: instances,
            ConnectServiceInstances: {},
            BillableServiceInstances: instances - catalog.instances(CONSUL_SERVICE).length,
          },
        },
        Index: catalog.index,
        LastContact: Number.isFinite(lastContactMs) ? Math.max(0, Math.round(lastContactMs)) : 0,
        KnownLeader: leader !== null,
      }
    },
  })
}
