import { randomUUID } from 'node:crypto'
import type { FastifyReply } from 'fastify'
import { Type } from 'typebox'
import { conflict } from '../../security/access/errors.ts'
import { KnownCallers } from '../../security/access/known-callers.ts'
import type { Directory } from '../../security/access/state/directory.ts'
import { assignToken } from '../../security/access/state/edits.ts'
import { PURPOSES, put } from '../../security/access/state/records.ts'
import { unconfirmedMembers } from '../../security/access/unconfirmed.ts'
import { badRequest } from '../base/errors.ts'
import { sendJson } from '../base/replies.ts'
import { nullable, query } from '../base/schemas.ts'
import type { RouteTable } from '../route-table.ts'
import { type AccessContext, change, type JsonRoute } from './acl-route.ts'
import { fieldsOf } from './definitions.ts'
import { check, whoami } from './explanations.ts'
import { disable, enable, recover } from './switching.ts'
import { ordinaryTokenAt } from './tokens.ts'

const NAMED_MAX = 10
const Text = Type.String()
const Texts = Type.Array(Text)
const Flag = Type.Boolean()
const Verdict = Type.Object({ allowed: Flag, reason: Text })
const Assignment = Type.Object({ node: Text, purpose: Text, accessor: Text })
const State = Type.Object({
  enabled: Flag,
  restrictsServices: Flag,
  assignments: Type.Array(Assignment),
  pending: Type.Array(Text, {
    description: 'While it is on: the members that have not confirmed that, and may be open',
  }),
})

/** /api/v1/access: what Consul's API has no route for. */
export function addOwnAccessRoutes(routes: RouteTable, context: AccessContext): void {
  for (const { parameters, json, answer, ...spec } of [
    ...switches(context),
    ...nodes(context),
    ...QUESTIONS,
  ]) {
    routes.add({
      ...spec,
      tag: 'access',
      ...(parameters === undefined ? {} : { query: query(parameters) }),
      responses: { 200: { description: 'Done', ...(json === undefined ? {} : { json }) } },
      handler: async (request, reply) =>
        sendJson(request, reply.header('cache-control', 'no-store'), await answer(request, reply)),
    })
  }
}

const QUESTIONS: readonly JsonRoute[] = [
  {
    method: 'GET',
    url: '/api/v1/access/whoami',
    permission: 'acl:read',
    resource: 'filtered',
    summary: 'Who sends this request. It needs no right.',
    json: Type.Object({
      enabled: Flag,
      kind: Text,
      name: Text,
      person: nullable(Text),
      description: Text,
      policies: Texts,
      roles: Texts,
      identities: Texts,
      expires: nullable(Text),
      rights: Type.Object(
        { all: Texts, some: Texts },
        { description: 'The rights that the caller has on everything of their kind, and on anything' },
      ),
    }),
    answer: whoami,
  },
  {
    method: 'GET',
    url: '/api/v1/access/check',
    permission: 'acl:read',
    resource: 'filtered',
    summary: 'Which rule decides about a resource. It needs a right only with ?accessor.',
    parameters: {
      kind: 'Kind of the resource; default key',
      name: 'Name of the resource',
      prefix: 'Ask about all names that begin so',
      accessor: 'Ask about this token, and not about the caller',
    },
    json: Type.Object({
      kind: Text,
      name: Text,
      read: Verdict,
      operate: Type.Optional(Verdict),
      write: Verdict,
    }),
    answer: check,
  },
]

function switches(context: AccessContext): readonly JsonRoute[] {
  return [
    {
      method: 'PUT',
      url: '/api/v1/access/enable',
      visitors: 'never',
      permission: 'public',
      localAdmin: 'with-projects',
      summary:
        'Make an operator token and deny by default; refused while that is on. The body may be {"anonymous": [POLICY]}.',
      json: Type.Object({
        accessor: Text,
        secret: Text,
        anonymous: Texts,
        earlierTokens: Type.Integer(),
        pending: Texts,
      }),
      answer(request, reply) {
        const fields = fieldsOf(request)
        const anonymous = fields.isPresent('anonymous') ? fields.strings('anonymous') : null
        return enable(context, reply, { secret: randomUUID(), anonymous })
      },
    },
    {
      method: 'PUT',
      url: '/api/v1/access/disable',
      permission: 'acl:write',
      summary: 'Let everybody do everything again.',
      json: Type.Object({ pending: Texts }),
      answer: (_request, reply) => disable(context, reply),
    },
    {
      method: 'PUT',
      url: '/api/v1/access/recover',
      visitors: 'never',
      permission: 'public',
      summary:
        'Make an operator token for the {"proof"} that `constellation access recover` has left in the data directory.',
      json: Type.Object({ accessor: Text, secret: Text }),
      answer: (request, reply) => recover(context, reply, fieldsOf(request).string('proof')),
    },
  ]
}

function nodes(context: AccessContext): readonly JsonRoute[] {
  const write = { method: 'PUT', permission: 'acl:write', json: State } as const
  return [
    {
      method: 'GET',
      url: '/api/v1/access',
      permission: 'acl:read',
      summary: 'What is switched on, who has not confirmed that, and which tokens the nodes were assigned.',
      json: State,
      answer: () => stateJson(context),
    },
    {
      ...write,
      url: '/api/v1/access/assign',
      summary:
        'Make a node use a token: {"node", "purpose", "accessor"}. Without an accessor it uses the built-in one.',
      answer: (_request, reply) => assign(context, reply),
    },
    {
      ...write,
      url: '/api/v1/access/restrict',
      summary: 'With {"services": true}, nodes announce only the services that their tokens may register.',
      async answer(request, reply) {
        const fields = fieldsOf(request)
        if (!fields.isPresent('services')) throw badRequest('services must be true or false')
        const isOn = fields.boolean('services')
        await change(context, reply, (directory) => {
          if (isOn && !fields.boolean('force')) requireNoLoss(context, directory)
          return [put('switch', { id: 'services', isOn })]
        })
        return stateJson(context)
      },
    },
  ]
}

async function assign(context: AccessContext, reply: FastifyReply): Promise<object> {
  const fields = fieldsOf(reply.request)
  const node = fields.string('node')
  const accessor = fields.string('accessor')
  const purpose = PURPOSES.find((each) => each === fields.string('purpose'))
  if (purpose === undefined) throw badRequest(`purpose must be one of ${PURPOSES.join(', ')}`)
  if (!/^[\w.-]{1,256}$/.test(node)) throw badRequest('node must be the name of a node')
  await change(context, reply, (directory) =>
    assignToken(purpose, node, accessor === '' ? null : ordinaryTokenAt(directory, accessor).id),
  )
  return stateJson(context)
}

function requireNoLoss({ catalog }: AccessContext, directory: Directory): void {
  const callers = new KnownCallers(directory, Date.now)
  const lost = catalog
    .nodes()
    .flatMap(({ record }) =>
      [...(record.reported ?? record).services.values()]
        .filter(({ name }) => !callers.forPurpose('agent', record.name).may('service:write', name))
        .map(({ name }) => `${name} on ${record.name}`),
    )
  if (lost.length === 0) return
  const names = `${lost.slice(0, NAMED_MAX).join(', ')}${lost.length > NAMED_MAX ? ' and more' : ''}`
  throw conflict(`services would leave the catalog: ${names}. Give their nodes the right, or use --force`)
}

function stateJson(context: AccessContext): object {
  const { directory } = context.access
  const enabled = directory.onSince('access') !== null
  const assignments = [...directory.records.assignment.values()].map(({ id, token }) => {
    const [purpose, node] = id.split('/')
    return { node, purpose, accessor: token }
  })
  return {
    enabled,
    restrictsServices: directory.onSince('services') !== null,
    assignments,
    pending: enabled ? unconfirmedMembers(context, context.consensus.status()).map(({ name }) => name) : [],
  }
}
