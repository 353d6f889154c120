import { Type } from 'typebox'
import type { Notifier } from '../../../providers/notify/notifier.ts'
import { RECEIVERS } from '../../../providers/notify/options.ts'
import { badRequest, notFound } from '../../http/base/errors.ts'
import { leaderCall } from '../../http/base/leader-call.ts'
import { firstParam } from '../../http/base/query.ts'
import { clientSignal } from '../../http/base/replies.ts'
import { nullable, query } from '../../http/base/schemas.ts'
import type { Routes } from '../../http/route-table.ts'
import { QUOTED_IN_MESSAGES } from '../../security/access/rules/rights.ts'

const error = nullable(Type.String())
const QueueSchema = Type.Object({
  sender: nullable(Type.String({ description: 'The node that sends' })),
  receivers: Type.Array(
    Type.Object({
      name: Type.String(),
      state: Type.String({ description: 'ok, retrying, failing, stopped' }),
      waiting: Type.Integer(),
      retryAt: nullable(Type.String()),
      error,
    }),
  ),
  messages: Type.Array(
    Type.Object({
      id: Type.String(),
      time: Type.String(),
      receiver: Type.String(),
      state: Type.String({ description: 'held, due, sent, failed' }),
      attempts: Type.Integer(),
      error,
      body: Type.Record(Type.String(), Type.Unknown()),
    }),
  ),
})
const REFUSALS = {
  400: 'That is no kind of receiver',
  404: 'There is no such receiver or notification',
}

/** The outbox of notifications, and what operators do with it. */
export function addNotifyRoutes(routes: Routes, notifier: Pick<Notifier, 'queue' | 'test' | 'retry'>): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/notify',
    permission: 'operator:read',
    andPermissions: QUOTED_IN_MESSAGES,
    summary: 'The receivers of notifications, and the outbox.',
    responses: { 200: { description: 'OK', json: QueueSchema } },
    answer: () => notifier.queue(),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/notify/test',
    permission: 'operator:write',
    rules: 'own-copy',
    summary: 'Send a test from this node to its receivers.',
    query: query({ receiver: 'Only this receiver' }),
    responses: {
      200: {
        description: 'What each receiver did',
        json: Type.Array(Type.Object({ receiver: Type.String(), error })),
      },
      ...REFUSALS,
    },
    async answer(request, reply) {
      const only = receiverIn(request.query)
      const results = await notifier.test(only, clientSignal(reply))
      if (results.length === 0)
        throw notFound(
          `this node has no ${only ?? 'receiver'} below notify in its configuration; add it and restart the agent`,
        )
      return results
    },
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/notify/retry',
    permission: 'operator:write',
    summary: 'Try now what waits or was given up.',
    query: query({ receiver: 'Only this receiver', id: 'Only this notification, even if it was sent' }),
    responses: {
      200: { description: 'How many are due', json: Type.Object({ due: Type.Integer() }) },
      ...REFUSALS,
    },
    async answer(request, reply) {
      const id = firstParam(request.query, 'id')
      const due = await notifier.retry({ receiver: receiverIn(request.query), id }, leaderCall(reply))
      if (due === 0 && id !== undefined)
        throw notFound('no notification has this id; `constellation notify queue --all` lists them')
      return { due }
    },
  })
}

function receiverIn(parameters: unknown): string | undefined {
  const name = firstParam(parameters, 'receiver')
  if (name === undefined || RECEIVERS.some((each) => each === name)) return name
  throw badRequest(`?receiver must be one of ${RECEIVERS.join(', ')}`)
}
