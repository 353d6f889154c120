import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { domainToASCII } from 'node:url'
import type { FastifyRequest } from 'fastify'
import { certificateBlocks } from '../../../../providers/certificates/certificate.ts'
import type { Ordering } from '../../../../providers/certificates/ordering/status.ts'
import { HOST_NAME_CHARS_MAX } from '../../../../runtime/host-name.ts'
import { bodyBytes } from '../../../http/base/body.ts'
import { badRequest } from '../../../http/base/errors.ts'
import { allParams } from '../../../http/base/query.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import type { Routes } from '../../../http/route-table.ts'
import { namesQuery, refuseOrdering } from '../ordering/routes.ts'
import type { ClusterCheck } from './check.ts'
import { CheckSchema, type HealthAnswer, HealthSchema, TrialSchema } from './model.ts'
import { TRIAL_MS, TRIALS_MAX } from './shared.ts'

const HOST_NAME = /^(\*\.)?([\w-]{1,63}\.)*[\w-]{1,63}$/

interface Answers {
  readonly overview: (signal: AbortSignal) => Promise<HealthAnswer>
  readonly check: Pick<ClusterCheck, 'run'>
  readonly ordering: Pick<Ordering, 'trial'>
}

/** What the hosts serve, and whether an order would succeed. */
export function addHealthRoutes(routes: Routes, { overview, check, ordering }: Answers): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/certificates/health',
    permission: 'operator:read',
    summary: 'How near the end of each certificate is, and which hosts were last seen to serve it.',
    responses: { 200: { description: 'OK', json: HealthSchema } },
    answer: (_request, reply) => overview(clientSignal(reply)),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/certificates/check',
    permission: 'operator:write',
    rules: 'own-copy',
    summary:
      'Have every host shake hands with its Traefik. The body may hold further roots to trust, in PEM.',
    query: namesQuery('A host name or wildcard; repeatable. Default: all that have or want a certificate'),
    responses: {
      200: { description: 'What each host serves', json: CheckSchema },
      400: 'A name or a root cannot be read',
    },
    answer: (request, reply) => check.run(namesIn(request), rootsIn(request), clientSignal(reply)),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/certificates/trial',
    permission: 'operator:write',
    summary: 'Try the challenges for these names without ordering. It may take minutes.',
    query: namesQuery(`A host name or wildcard; up to ${TRIALS_MAX} times`),
    responses: {
      200: { description: 'What each trial has shown', json: TrialSchema },
      400: 'A name is missing or cannot be read',
      409: 'Ordering is off',
    },
    async answer(request, reply) {
      const names = namesIn(request)
      if (names.length === 0 || names.length > TRIALS_MAX)
        throw badRequest(`give ?name 1 to ${TRIALS_MAX} times`)
      const signal = AbortSignal.any([clientSignal(reply), AbortSignal.timeout(TRIAL_MS)])
      return { trials: await ordering.trial(names, signal).catch(refuseOrdering) }
    },
  })
}

function namesIn(request: FastifyRequest): readonly string[] {
  const names = allParams(request.query, 'name').map((text) => {
    // It would read `a/b` as the host `a`.
    const name = /[\s/?#\\]/.test(text) ? '' : domainToASCII(text.replace(/\.$/, ''))
    if (HOST_NAME.test(name) && name.length <= HOST_NAME_CHARS_MAX && isIP(name) === 0) return name
    throw badRequest(
      `${JSON.stringify(text)} is no host name; write one such as app.example.com or *.example.com`,
    )
  })
  return [...new Set(names)]
}

/** Only the certificates travel to the other nodes. */
function rootsIn(request: FastifyRequest): string {
  const text = bodyBytes(request).toString()
  try {
    const roots = certificateBlocks(text).map((pem) => new X509Certificate(pem).toString())
    if (roots.length > 0 || text.trim() === '') return roots.join('')
  } catch {}
  throw badRequest('the roots must be certificates in PEM')
}
