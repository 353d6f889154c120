import { type Static, type TObject, Type } from 'typebox'
import { OrderingError } from '../../../../providers/certificates/ordering/errors.ts'
import {
  ORDER_STATES,
  type Ordering,
  type OrderStatus,
} from '../../../../providers/certificates/ordering/status.ts'
import { badRequest, HttpError } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { allParams } from '../../../http/base/query.ts'
import { nullable } from '../../../http/base/schemas.ts'
import type { Handler, Routes } from '../../../http/route-table.ts'

const STATUS = { ORD_OFF: 409, ORD_BAD_NAME: 400, ORD_NOT_WANTED: 404, ORD_TOO_MANY: 400 } as const

/** An `OrderStatus` in an answer. */
export const OrderSchema = Type.Object({
  id: Type.String({ description: 'The name that is ordered' }),
  names: Type.Array(Type.String({ description: 'The wanted names that it is for' })),
  wantedBy: Type.Array(Type.String()),
  state: Type.String({ description: ORDER_STATES.join(', ') }),
  coveredBy: Type.Array(Type.String({ description: 'Ids of the certificates that serve these names now' })),
  challenge: nullable(Type.String({ description: 'http-01, dns-01' })),
  renewAt: nullable(Type.String()),
  nextAttemptAt: nullable(Type.String()),
  failures: Type.Integer(),
  problem: nullable(Type.Object({ code: Type.String(), message: Type.String() })),
})

/** An order as `OrderSchema` describes it: its times are in ISO 8601. */
export type OrderJson = Omit<OrderStatus, 'renewAt' | 'nextAttemptAt'> &
  Pick<Static<typeof OrderSchema>, 'renewAt' | 'nextAttemptAt'>

/** Converts an order for the API, with its times in ISO 8601. */
export function orderJson(order: OrderStatus): OrderJson {
  const iso = (ms: number | null): string | null => (ms === null ? null : new Date(ms).toISOString())
  return { ...order, renewAt: iso(order.renewAt), nextAttemptAt: iso(order.nextAttemptAt) }
}

/** Rethrows an `OrderingError` as an `HttpError` with the matching status, and any other error unchanged. */
export function refuseOrdering(error: unknown): never {
  if (!(error instanceof OrderingError)) throw error
  throw new HttpError<OrderingError['code']>(error.code, STATUS[error.code], error.message)
}

/** Adds the routes that order and renew certificates. Both respond immediately, and the lease holder does the work. */
export function addOrderingRoutes(routes: Routes, ordering: Pick<Ordering, 'order' | 'renew'>): void {
  const answering =
    (verb: 'order' | 'renew'): Handler =>
    async (request, reply) => {
      const names = allParams(request.query, 'name')
      if (names.length === 0) throw badRequest('?name is missing')
      const orders = await ordering[verb](names, leaderCall(reply)).catch(refuseOrdering)
      return { orders: orders.map(orderJson) }
    }
  const responses = {
    200: {
      description: 'The orders for these names',
      json: Type.Object({ orders: Type.Array(OrderSchema) }),
    },
    400: 'A name is missing or cannot be ordered',
    409: 'Ordering is off',
  }
  routes.add({
    method: ['POST'],
    url: '/api/v1/certificates/order',
    permission: 'operator:write',
    summary: 'Want certificates for these names from now on.',
    query: namesQuery('A host name or wildcard; repeatable'),
    responses,
    answer: answering('order'),
  })
  routes.add({
    method: ['POST'],
    url: '/api/v1/certificates/renew',
    permission: 'operator:write',
    summary: 'Renew certificates now, or try again without waiting.',
    query: namesQuery('A wanted name, or the id of a certificate; repeatable'),
    responses: { ...responses, 404: 'Nothing wants this name' },
    answer: answering('renew'),
  })
}

/** Builds the schema of a repeatable `name` parameter. It is untyped, because a string schema would reject a list of values. */
export function namesQuery(description: string): TObject {
  return Type.Object({ name: Type.Optional(Type.Unknown({ description })) })
}
