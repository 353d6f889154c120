import { Type } from 'typebox'
import type { SetRecords } from '../../../providers/roles/replication/records.ts'
import { badRequest, notFound } from '../../http/base/errors.ts'
import { leaderCall } from '../../http/base/leader-call.ts'
import { firstParam } from '../../http/base/query.ts'
import { clientSignal } from '../../http/base/replies.ts'
import { nullable, query } from '../../http/base/schemas.ts'
import type { Routes } from '../../http/route-table.ts'
import type { ServiceRoles } from './report.ts'

const text = (description: string) => Type.String({ description })
const RolesSchema = Type.Array(
  Type.Object({
    service: Type.String(),
    database: nullable(text('redis, mongodb or postgresql; null if the copies bring their own tags')),
    copies: Type.Array(
      Type.Object({
        node: Type.String(),
        id: Type.String(),
        address: Type.String(),
        role: nullable(text('primary or replica')),
        output: text('What its role check says'),
      }),
    ),
    replication: nullable(
      Type.Object({
        stage: text('unformed, forming or formed'),
        dryRun: Type.Boolean(),
        holder: nullable(text('The node that takes the steps')),
        steps: Type.Array(Type.String()),
        waitingFor: nullable(Type.String()),
        problems: Type.Array(Type.Object({ copy: nullable(text('NODE/INSTANCE')), text: Type.String() })),
      }),
    ),
  }),
)

interface RolesCollaborators {
  report(service: string | undefined, signal: AbortSignal): Promise<readonly ServiceRoles[]>
  readonly records: Pick<SetRecords, 'get' | 'refresh' | 'forget'>
}

/** The roles of databases, and the records of their sets. */
export function addRolesRoutes(routes: Routes, { report, records }: RolesCollaborators): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/roles',
    permission: 'service:read',
    andPermissions: ['node:read'],
    summary: 'The role of each copy of a database, and the plan for its set.',
    query: query({ service: 'Only this service' }),
    responses: { 200: { description: 'OK', json: RolesSchema }, 404: 'That service has no roles' },
    async answer(request, reply) {
      const service = firstParam(request.query, 'service')
      const all = await report(service, clientSignal(reply))
      if (service !== undefined && all.length === 0)
        throw notFound(
          `no copy of ${JSON.stringify(service)} has a role; give them the label constellation.role`,
        )
      return all
    },
  })
  routes.add({
    method: 'DELETE',
    url: '/api/v1/roles',
    permission: 'operator:write',
    summary:
      'Forget that a service has a set, so that fresh copies may form a new one. No database is changed.',
    query: query({ service: 'The service' }),
    responses: {
      200: { description: 'It is forgotten', json: Type.Object({ forgotten: Type.String() }) },
      400: 'No service is named',
      404: 'No set of that service is recorded',
    },
    async answer(request, reply) {
      const service = firstParam(request.query, 'service')
      if (!service) throw badRequest('?service must name a service')
      await records.refresh(clientSignal(reply))
      if (!records.get(service)) throw notFound(`no set of ${JSON.stringify(service)} is recorded`)
      await records.forget(service, leaderCall(reply))
      return { forgotten: service }
    },
  })
}
