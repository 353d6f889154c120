import { ProjectError } from '../../../../providers/projects/model/errors.ts'
import { withErrorStatus } from '../../../http/base/api-requests.ts'
import type { Handler } from '../../../http/route-table.ts'
import type { Refusal } from './deploy/answers.ts'

const STATUS: Readonly<Record<ProjectError['code'], number>> = {
  PRJ_NOT_FOUND: 404,
  PRJ_BUSY: 409,
  PRJ_NO_DATA: 409,
  PRJ_REFUSED: 422,
  PRJ_FAILED: 500,
}

/** Gives a `ProjectError` of the handler its status. */
export function answering(handler: Handler): Handler {
  return withErrorStatus(ProjectError, STATUS, handler)
}

/** A refusal in one line. */
export function refusalText({ where, message, remedy }: Refusal): string {
  return `${where === null ? '' : `${where}: `}${message}${remedy === '' ? '' : `; ${remedy}`}`
}

/** @throws ProjectError `PRJ_REFUSED` if there is a refusal */
export function refuseIf(refusal: Refusal | null): void {
  if (refusal !== null) throw new ProjectError('PRJ_REFUSED', refusalText(refusal))
}
