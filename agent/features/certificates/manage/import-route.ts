import { TLSSocket } from 'node:tls'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { KvOperation } from '../../../../consensus/client.ts'
import type { Issuers } from '../../../../providers/certificates/import/chain.ts'
import { REQUEST_BYTES_MAX, REQUEST_ITEMS_MAX } from '../../../../providers/certificates/import/limits.ts'
import { type ImportOutcome, OUTCOMES } from '../../../../providers/certificates/import/outcome.ts'
import type { ImportPlan, ImportRequest } from '../../../../providers/certificates/import/plan.ts'
import { REFUSAL_CODES } from '../../../../providers/certificates/import/refusal.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { bodyObject } from '../../../http/base/body.ts'
import { badRequest, HttpError } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { nullable } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { isLocal } from '../../traefik/poller.ts'
import { type CertificateRoutesContext, commit } from './managed.ts'

const planModule = onFirstUse<typeof import('../../../../providers/certificates/import/plan.ts')>(
  import.meta,
  '../../../../providers/certificates/import/plan.ts',
)
const chainModule = onFirstUse<typeof import('../../../../providers/certificates/import/chain.ts')>(
  import.meta,
  '../../../../providers/certificates/import/chain.ts',
)

/** The answer of `POST /api/v1/certificates/import`. */
export interface ImportAnswer {
  readonly outcomes: readonly ImportOutcome[]
  /** Access control is off. */
  readonly isOpen: boolean
  /** The ACME directory at which the cluster orders, or would. */
  readonly directory: string
}

const flag = (description: string) => Type.Optional(Type.Boolean({ description }))
const BodySchema = Type.Object({
  certificates: Type.Optional(
    Type.Array(
      Type.Object({
        chain: Type.String({
          description: "PEM: the server's certificate, then its issuers, perhaps with the root",
        }),
        key: Type.String({ description: 'PEM, not encrypted' }),
        privateCa: flag('The issuer at which the chain ends is a private root'),
      }),
    ),
  ),
  accounts: Type.Optional(
    Type.Array(Type.Object({ url: Type.String(), key: Type.String({ description: 'PEM, not encrypted' }) })),
  ),
  dryRun: flag('Store nothing'),
  force: flag('Also replace a newer or more widely trusted certificate'),
  replaceAccount: flag("Replace the cluster's account at the same CA"),
})
const AnswerSchema = Type.Object({
  outcomes: Type.Array(
    Type.Object({
      outcome: Type.String({ description: OUTCOMES.join(', ') }),
      subject: Type.String({ description: 'The names of the certificate, or the CA of the account' }),
      id: nullable(Type.String()),
      code: nullable(Type.String({ description: REFUSAL_CODES.join(', ') })),
      message: Type.String(),
    }),
  ),
  isOpen: Type.Boolean({ description: 'Access control is off' }),
  directory: Type.String({ description: 'certificates.directory' }),
})

/** Takes certificates and accounts. The good ones of a request are stored in one transaction. */
export function addImportRoute(routes: Routes, managed: CertificateRoutesContext): void {
  const { store, wall } = managed
  let known: Issuers | undefined
  // The command line sends the root that it has found, so the agent need not stall to read those of the system.
  const roots = (): Issuers => (known ??= chainModule().knownRoots(['bundled']))
  routes.add({
    method: ['POST'],
    url: '/api/v1/certificates/import',
    permission: 'operator:write',
    summary: `Check and store up to ${REQUEST_ITEMS_MAX} certificates and ACME accounts. Only from this host, or over HTTPS.`,
    body: BodySchema,
    bodyLimit: REQUEST_BYTES_MAX,
    responses: {
      200: { description: 'One outcome for each certificate, then for each account', json: AnswerSchema },
      400: 'The body is wrong',
      409: 'This node has no cluster key, or a member must be upgraded first',
      413: 'The body is too large',
    },
    async answer(request, reply): Promise<ImportAnswer> {
      if (!(request.raw.socket instanceof TLSSocket || isLocal(request)))
        throw new HttpError('HTTP_FORBIDDEN', 403, 'private keys are taken only from this host or over HTTPS')
      const wanted = requestOf(request)
      await store.refresh(leaderCall(reply))
      const plan = await planModule().planImport(wanted, { store, roots, nowMs: wall() })
      const operations = sealed(plan)
      if (!wanted.dryRun) await commit(managed, operations, reply)
      const isOpen = request.server.access.status === 'off'
      return { outcomes: plan.outcomes, isOpen, directory: managed.options().directory }
    },
  })
}

function sealed({ changes }: ImportPlan): readonly KvOperation[] {
  try {
    return changes.map((change) => change())
  } catch (error) {
    const advice = 'make one with `constellation keygen`, set cluster.key_file and restart the agent'
    throw new HttpError<'CRT_NO_CLUSTER_KEY'>('CRT_NO_CLUSTER_KEY', 409, `${messageOf(error)}; ${advice}`)
  }
}

/** No message quotes the body, whose keys may stand in any place. */
function requestOf(request: FastifyRequest): ImportRequest & { readonly dryRun: boolean } {
  const { certificates = [], accounts = [], dryRun, force, replaceAccount, ...unknown } = bodyObject(request)
  // A misspelt dryRun must not store anything.
  if (Object.keys(unknown).length > 0)
    throw badRequest(`the body has a field other than ${Object.keys(BodySchema.properties).join(', ')}`)
  if (!Array.isArray(certificates) || !Array.isArray(accounts))
    throw badRequest('certificates and accounts must be lists')
  if (certificates.length + accounts.length > REQUEST_ITEMS_MAX)
    throw badRequest(`one request takes at most ${REQUEST_ITEMS_MAX} certificates and accounts`)
  return {
    certificates: certificates.map(fieldsOf).map(({ chain, key, privateCa }) => ({
      chain: textIn(chain, 'chain'),
      key: textIn(key, 'key'),
      privateCa: flagIn(privateCa, 'privateCa'),
    })),
    accounts: accounts
      .map(fieldsOf)
      .map(({ url, key }) => ({ url: textIn(url, 'url'), key: textIn(key, 'key') })),
    dryRun: flagIn(dryRun, 'dryRun'),
    force: flagIn(force, 'force'),
    replaceAccount: flagIn(replaceAccount, 'replaceAccount'),
  }
}

function textIn(value: unknown, field: string): string {
  if (typeof value !== 'string') throw badRequest(`each ${field} must be a string`)
  return value
}

function flagIn(value: unknown, field: string): boolean {
  if (value !== undefined && typeof value !== 'boolean') throw badRequest(`${field} must be true or false`)
  return value === true
}
