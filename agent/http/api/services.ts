import { Type } from 'typebox'
import { reasonOf } from '../../telemetry/cluster-events/event-source.ts'
import { nullable } from '../base/schemas.ts'
import type { CatalogContext } from '../collaborators.ts'

/** Schema of /api/v1/services. */
export const ServicesSchema = Type.Array(
  Type.Object({
    name: Type.String(),
    tags: Type.Array(Type.String()),
    instances: Type.Array(
      Type.Object({
        id: Type.String(),
        node: Type.String(),
        address: Type.String(),
        port: Type.Integer(),
        status: Type.String(),
        problem: nullable(Type.String({ description: 'What is wrong with it, in one line' })),
        tags: Type.Array(Type.String()),
        meta: Type.Record(Type.String(), Type.String()),
      }),
    ),
  }),
)

/** Every service with its instances. */
export function servicesJson({ catalog }: Pick<CatalogContext, 'catalog'>) {
  return [...catalog.services()].map(([name, tags]) => ({
    name,
    tags,
    instances: catalog.instances(name).map(({ node, service, status, checks }) => ({
      id: service.id,
      node: node.record.name,
      address: service.address === '' ? node.record.address : service.address,
      port: service.port,
      status,
      problem: reasonOf({ checks }),
      tags: service.tags,
      meta: service.meta,
    })),
  }))
}
