import type { FastifyRequest } from 'fastify'
import { badRequest, refused } from '../base/errors.ts'
import { firstParam } from '../base/query.ts'
import { compileFilter } from './compile.ts'
import { FilterError } from './errors.ts'
import { parseFilter } from './parse.ts'
import type { FilterShape } from './shape.ts'

/** A test for objects as they are sent. */
export type WireFilter = (object: unknown) => boolean

const everything: WireFilter = () => true

/**
 * The test that `?filter=` describes, compiled once for the request. Without a filter everything passes.
 * The test itself also throws if it takes too much work.
 * @throws HttpError with what is wrong: 400 below /v1/agent and 500 elsewhere, as Consul does.
 */
export function requestFilter(request: FastifyRequest, shape: FilterShape): WireFilter {
  const text = firstParam(request.query, 'filter') ?? ''
  if (text === '') return everything
  const test = told(request, () => compileFilter(parseFilter(text), shape))
  return (object) => told(request, () => test(object))
}

/** Turns an error of a filter into an HttpError. */
function told<T>(request: FastifyRequest, ask: () => T): T {
  try {
    return ask()
  } catch (error) {
    if (!(error instanceof FilterError)) throw error
    const isAgent = request.routeOptions.url?.startsWith('/v1/agent/') === true
    throw isAgent ? badRequest(error.message) : refused(error.message)
  }
}
