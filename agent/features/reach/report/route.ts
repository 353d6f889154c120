import { Type } from 'typebox'
import type { Catalog } from '../../../../discovery/catalog/types.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { knownCaller } from '../../../http/base/permissions.ts'
import { firstParam } from '../../../http/base/query.ts'
import { nullable, query } from '../../../http/base/schemas.ts'
import { catalogKnown } from '../../../http/reads/catalog-reads.ts'
import { markFiltered } from '../../../http/reads/readable.ts'
import type { Routes } from '../../../http/route-table.ts'
import { visibleCatalog } from '../../../security/access/visible-catalog.ts'
import type { ReportSources } from './report.ts'

const reportModule = onFirstUse<typeof import('./report.ts')>(import.meta, './report.ts')

/** What the route works with. */
export interface ReachRouteContext extends Pick<Parameters<typeof catalogKnown>[0], 'readiness'> {
  readonly catalog: Catalog
  /** The state of this node at the moment. */
  sources(): Omit<ReportSources, 'catalog' | 'shows'>
}

const text = (description: string) => nullable(Type.String({ description }))
const PortSchema = Type.Object({
  port: Type.Integer({ description: 'The port of the program; 0 if it has none' }),
  protocol: Type.String({ description: 'tcp, udp' }),
  way: Type.String({ description: 'direct, tunnel, none' }),
  address: text('What a client on this node connects to'),
  via: text('The node that relays the tunnel'),
  why: Type.String(),
  problem: text('What keeps this node from using that way'),
})
const UseSchema = Type.Object({
  tags: Type.Array(Type.String()),
  problem: text('Why it gets no new connection'),
  connections: Type.Integer(),
  breaker: Type.String({ description: 'closed, open, half-open' }),
  failure: text('What has opened the breaker'),
})
const NameSchema = Type.Object({
  name: Type.String(),
  address: text('The local address'),
  port: Type.Integer(),
  copies: Type.Integer({ description: 'How many may get a new connection' }),
  connections: Type.Integer(),
  problem: text('Why it leads nowhere'),
})
const CopySchema = Type.Object({
  node: Type.String(),
  id: Type.String(),
  ports: Type.Array(PortSchema),
  any: nullable(UseSchema),
})
const ReportSchema = Type.Object({
  services: Type.Array(
    Type.Object({ name: Type.String(), copies: Type.Array(CopySchema), names: Type.Array(NameSchema) }),
  ),
})

/** Adds `GET /api/v1/reach`. It leaves out the services and nodes that the caller may not read. */
export function addReachRoute(routes: Routes, context: ReachRouteContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/reach',
    permission: 'service:read',
    resource: 'demanded',
    summary: 'How this node reaches each service: directly, through a tunnel, or not at all.',
    query: query({ service: 'Only this service' }),
    responses: { 200: { description: 'OK', json: ReportSchema } },
    async answer(request, reply) {
      await catalogKnown(context, reply)
      const caller = knownCaller(request)
      const only = firstParam(request.query, 'service')
      const sources = context.sources()
      return reportModule().reachReport({
        ...sources,
        catalog: visibleCatalog(context.catalog, caller, () => markFiltered(reply)),
        shows: (name) =>
          (only ?? name).toLowerCase() === name.toLowerCase() && caller.may('service:read', name),
        via(owner) {
          const relay = sources.via(owner)
          return relay !== null && caller.may('node:read', relay) ? relay : null
        },
      })
    },
  })
}
