import type { FastifyReply, FastifyRequest } from 'fastify'
import type { KvEntry, KvOperation, TransactionOutcome } from '../../../../consensus/client.ts'
import { isPermissionDenied } from '../../../../runtime/consul-texts.ts'
import { refused } from '../../base/errors.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { knownCaller } from '../../base/permissions.ts'
import { sendJson } from '../../base/replies.ts'
import type { HttpContext } from '../../collaborators.ts'
import { kvJson } from '../../reads/kv-entry.ts'
import { readOptions, setContactHeaders } from '../../reads/read-options.ts'
import { markFiltered } from '../../reads/readable.ts'
import { isShared } from '../../reads/user-keys.ts'
import type { RouteTable } from '../../route-table.ts'
import { leaveIfFailed } from '../agent/force-leave.ts'
import { DeclarationNeeds } from '../catalog/declaration-permissions.ts'
import { settle } from '../catalog/declarations.ts'
import { TransactionRequestSchema, TransactionSchema, WRITE_ERRORS } from '../schemas.ts'
import { sessionNeeds } from './session-permissions.ts'
import { type CatalogOperation, CatalogPlan, describeFailure } from './txn-catalog.ts'
import { describeOperation, isReadOnly, parseTransaction } from './txn-definition.ts'
import { deniedOperations, mayHaveResult, sessionsUsed, withoutProbes } from './txn-permissions.ts'
import { sparing } from './user-trees.ts'

type AskedOperation = KvOperation | CatalogOperation

/** A body of this size is always accepted, as Consul does. */
const BODY_BYTES_MIN = 512 * 1024

/** Several operations on keys and declared things, all or nothing: /v1/txn (Consul transaction API). */
export function addTransactionRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'PUT',
    url: '/v1/txn',
    permission: 'key:write',
    rules: 'with-proposal',
    resource: 'filtered',
    permissionsByBody: ['key:read', 'node:write', 'service:write', 'node:read', 'service:read'],
    tag: 'kv',
    summary:
      'Carry out up to 128 operations on keys and external nodes, services and checks, in order, all of them or none.',
    body: TransactionRequestSchema,
    bodyLimit: Math.max(context.config.kv.valueBytesMax, BODY_BYTES_MIN),
    responses: {
      200: { description: 'Carried out', json: TransactionSchema },
      409: { description: 'Not carried out: the operations that failed, and why', json: TransactionSchema },
      413: 'Too many operations, or too large a body or value',
      ...WRITE_ERRORS,
    },
    handler: (request, reply) => transact(context, request, reply),
  })
}

async function transact(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const parsed = parseTransaction(request, context.config.kv)
  request.trail?.transact(
    parsed.flatMap(describeOperation),
    !isReadOnly(parsed.filter((each) => 'verb' in each)),
  )
  const mistakes = parsed.flatMap((operation, at) =>
    'what' in operation ? [{ operation: at, what: operation.what }] : [],
  )
  if (mistakes.length > 0) return send(request, reply, { results: [], errors: mistakes })
  const asked = parsed.filter((operation): operation is AskedOperation => !('what' in operation))
  if (!asked.some(isCatalogOperation)) {
    const operations = asked.filter((operation): operation is KvOperation => !isCatalogOperation(operation))
    const sessions = await sessionNeeds(context, reply, sessionsUsed(asked))
    const errors = deniedOperations(knownCaller(request), operations, sessions)
    if (errors.length > 0) return send(request, reply, { results: [], errors })
    return send(request, reply, await carryOut(context, request, reply, operations))
  }
  return transactDeclared(context, request, reply, asked)
}

/** Carries out a transaction on declared things. They are kept in keys, so it becomes a transaction on keys. */
async function transactDeclared(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  asked: readonly AskedOperation[],
): Promise<FastifyReply> {
  const sessions = await sessionNeeds(context, reply, sessionsUsed(asked))
  const { view } = await context.consensus.read('default', leaderCall(reply))
  const needs = new DeclarationNeeds(view, context.catalog)
  const denials = deniedOperations(knownCaller(request), asked, sessions, (operation) =>
    needs.forOperation(operation),
  )
  if (denials.length > 0) return send(request, reply, { results: [], errors: denials })
  const plan = new CatalogPlan(view, context.catalog)
  const operations: KvOperation[] = []
  const origins: number[] = []
  const mistakes: { operation: number; what: string }[] = []
  for (const [at, operation] of asked.entries()) {
    const planned = isCatalogOperation(operation) ? plan.add(operation) : [operation]
    if (typeof planned === 'string') mistakes.push({ operation: at, what: planned })
    else for (const one of planned) origins[operations.push(one) - 1] = at
  }
  if (mistakes.length > 0) return send(request, reply, { results: [], errors: mistakes })
  const { results, errors } = await carryOut(context, request, reply, operations)
  if (errors.length === 0 && !isReadOnly(operations)) {
    await settle(context, reply)
    for (const node of deletedNodes(asked)) leaveIfFailed(context, request, node)
  }
  const told = errors.map(({ operation, what }) => {
    const at = origins[operation] ?? 0
    const origin = asked[at]
    return {
      operation: at,
      what: origin && isCatalogOperation(origin) ? describeFailure(origin, what) : what,
    }
  })
  return send(request, reply, { results, errors: told }, (entry) => plan.render(entry))
}

function deletedNodes(asked: readonly AskedOperation[]): ReadonlySet<string> {
  return new Set(
    asked.flatMap((operation) => {
      if (!isCatalogOperation(operation) || operation.kind !== 'node') return []
      return operation.verb === 'delete' || operation.verb === 'delete-cas' ? [operation.node] : []
    }),
  )
}

function isCatalogOperation(operation: AskedOperation): operation is CatalogOperation {
  return 'kind' in operation
}

async function carryOut(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  asked: readonly KvOperation[],
): Promise<TransactionOutcome> {
  const caller = knownCaller(request)
  const deletesShared = asked.some(({ verb, key }) => verb === 'delete-tree' && isShared(key))
  const current = deletesShared ? await context.consensus.read('default', leaderCall(reply)) : null
  const { operations, translate } = sparing(withoutProbes(caller, asked), current?.view ?? null)
  const outcome = isReadOnly(operations)
    ? await read(context, request, reply, operations)
    : await write(context, reply, operations)
  const { results, errors } = translate(outcome)
  // A read may have brought newer rules with it. A write is answered by those that have allowed it.
  const reader = isReadOnly(operations) ? knownCaller(request) : caller
  const shown = results.filter(({ key }) => mayHaveResult(reader, key))
  if (shown.length < results.length) markFiltered(reply)
  return { results: shown, errors }
}

/** Nothing is written, so no log entry is needed. This node answers with the consistency that the request asks for. */
async function read(
  { consensus }: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  operations: readonly KvOperation[],
): Promise<TransactionOutcome> {
  const { consistency } = readOptions(request)
  const options = leaderCall(reply)
  const { view, ...contact } = await consensus.read(consistency, options)
  setContactHeaders(reply, contact)
  return view.readTransaction(operations)
}

async function write(
  { quota }: HttpContext,
  reply: FastifyReply,
  operations: readonly KvOperation[],
): Promise<TransactionOutcome> {
  const options = leaderCall(reply)
  const result = await quota.propose({ type: 'kv.txn', operations }, options)
  if (result.transaction === undefined) throw refused(result.error ?? 'the transaction was refused')
  return result.transaction
}

function send(
  request: FastifyRequest,
  reply: FastifyReply,
  { results, errors }: TransactionOutcome,
  render: (entry: KvEntry) => object | null = () => null,
): FastifyReply {
  if (errors.length === 0) {
    return sendJson(request, reply, {
      Results: results.map((entry) => render(entry) ?? { KV: kvJson(entry) }),
      Errors: null,
    })
  }
  if (errors.some(({ what }) => isPermissionDenied(what))) request.trail?.deny()
  const Errors = errors.map(({ operation, what }) => ({ OpIndex: operation, What: what }))
  return sendJson(request, reply.code(409), { Results: null, Errors })
}
