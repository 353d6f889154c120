import type { FastifyRequest } from 'fastify'
import type { Static, TSchema } from 'typebox'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import { shorten } from '../../../../runtime/text.ts'
import { bodyBytes, bodyObject } from '../../../http/base/body.ts'
import { badRequest, HttpError } from '../../../http/base/errors.ts'
import { callerOf } from '../../../http/base/permissions.ts'
import type { Handler } from '../../../http/route-table.ts'
import type { Refusal } from './answers.ts'

const STATUS: Readonly<Record<ProjectError['code'], number>> = {
  PRJ_NOT_FOUND: 404,
  PRJ_BUSY: 409,
  PRJ_NO_DATA: 409,
  PRJ_REFUSED: 422,
  PRJ_FAILED: 500,
}

/** Gives a `ProjectError` of the handler its status. */
export function answering(handler: Handler): Handler {
  return async (request, reply) => {
    try {
      return await handler(request, reply)
    } catch (error) {
      if (!(error instanceof ProjectError)) throw error
      throw new HttpError<ProjectError['code']>(error.code, STATUS[error.code], error.message)
    }
  }
}

/** A refusal in one line. */
export function refusalText({ where, message, remedy }: Refusal): string {
  return `${where === null ? '' : `${where}: `}${message}${remedy === '' ? '' : `; ${remedy}`}`
}

/** @throws ProjectError `PRJ_REFUSED` if there is a refusal */
export function refuseIf(refusal: Refusal | null): void {
  if (refusal !== null) throw new ProjectError('PRJ_REFUSED', refusalText(refusal))
}

/** The part of the path that `:name` stands for. */
export function nameIn({ params }: FastifyRequest): string {
  return (params as { readonly name: string }).name
}

/** Who sends a request, for the history. */
export function authorOf(request: FastifyRequest): string {
  const { kind, name } = callerOf(request)
  if (kind === 'token') return `token ${name}`
  const { access } = request.server
  return access.peerOf(request.raw.socket)?.isOperator === true ? `root on ${access.node}` : name
}

/** The JSON body; none counts as `{}`. An error names fields, and never quotes a value. @throws HttpError 400 */
export async function bodyOf<Schema extends TSchema>(
  request: FastifyRequest,
  schema: Schema,
): Promise<Static<Schema>> {
  const body = bodyBytes(request).length === 0 ? {} : bodyObject(request)
  // An agent that never gets such a request need not load it.
  const { Check, Errors } = await import('typebox/value')
  if (Check(schema, body)) return body
  const { instancePath = '', schemaPath = '', message = 'is wrong', keyword } = Errors(schema, body)[0] ?? {}
  // Each form of a union complains about the fields of the others, so the union is named as a whole.
  const union = /^#(.*?)\/anyOf\//.exec(schemaPath)?.[1]?.replaceAll('/properties', '')
  const field = JSON.stringify(shorten((union ?? instancePath).slice(1), 100) || 'body')
  // An unknown field shows as one whose schema is `false`.
  const problem = keyword === 'boolean' ? 'is no field of this request' : message
  throw badRequest(
    `${field} ${union === undefined ? problem : 'has none of the allowed forms'}; see /openapi.json`,
  )
}
