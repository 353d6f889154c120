import type { FastifyInstance } from 'fastify'
import { dialectOf } from '../base/dialect.ts'
import { badRequest, refused } from '../base/errors.ts'
import { allParams, isEmpty } from '../base/query.ts'
import { onEveryRequest } from '../base/request-hook.ts'
import { DATACENTER } from './json.ts'

const ENTERPRISE: readonly (readonly [name: string, feature: string])[] = [
  ['ns', 'Namespaces are'],
  ['partition', 'Partitions are'],
]

/** Refuses a request for another datacenter; "" means this one. @throws HttpError 500 with Consul's text */
export function requireDatacenter(name: string): void {
  if (name !== '' && name !== DATACENTER) throw refused('No path to datacenter')
}

/**
 * Handles what is the same for all of /v1. A header tells clients that there is no access control. Parameters that ask for
 * something this cluster does not have are refused and not ignored.
 */
export function installConsulParams(app: FastifyInstance): void {
  onEveryRequest(app, (request, reply) => {
    if (dialectOf(request.originalUrl) !== 'consul') return
    reply.header('x-consul-default-acl-policy', app.access.status === 'off' ? 'allow' : 'deny')
    if (request.is404 || isEmpty(request.query)) return
    const { query } = request
    const wanted = [...allParams(query, 'dc'), ...allParams(query, 'datacenter')]
    for (const dc of wanted) requireDatacenter(dc)
    for (const [name, feature] of ENTERPRISE) {
      if (allParams(query, name).some((value) => value !== '' && value !== 'default')) {
        throw badRequest(`Invalid query parameter: "${name}" - ${feature} a Consul Enterprise feature`)
      }
    }
    // If it were ignored, the answer would hold more than was asked for.
    const isFiltered = allParams(query, 'filter').some((value) => value !== '')
    if (isFiltered && request.routeOptions.config.filters !== true) {
      throw badRequest('filter is not supported here')
    }
  })
}
