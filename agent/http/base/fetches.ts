import type { FastifyInstance } from 'fastify'
import { FETCH_HEADER } from '../../../runtime/http-request.ts'
import { HttpError } from './errors.ts'
import { onEveryRequest } from './request-hook.ts'

/**
 * Refuses what an agent asks on behalf of a user who has given it a URL. That user would read this API from the address of an agent,
 * which may have more rights. A header marks such requests whatever name, port, proxy or redirect leads here.
 */
export function keepOutFetches(app: FastifyInstance): void {
  onEveryRequest(app, (request, reply) => {
    if (request.headers[FETCH_HEADER] === undefined) return
    reply.header(FETCH_HEADER, 'refused')
    throw new HttpError('HTTP_FORBIDDEN', 403, 'the API of an agent cannot be a source of files')
  })
}
