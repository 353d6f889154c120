import { DockerError } from '../../docker/errors.ts'

/** The host must wait for something, which says nothing about the version. The message is for the report. */
export class NotYet extends Error {
  override readonly name = 'NotYet'
}

/** Whether the same step may succeed later without any change to the project. */
export function isTransient(error: unknown): boolean {
  if (error instanceof DockerError) return error.code !== 'DKR_REFUSED' && error.code !== 'DKR_FILTERED'
  return error instanceof NotYet
}

/** The data of the project are not as they must be for a start. */
export class NoData extends Error {
  override readonly name = 'NoData'
}
