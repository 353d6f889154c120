import { DockerError } from '../../docker/errors.ts'
import { NetworkError } from '../../networks/errors.ts'
import { NotYet } from '../model/errors.ts'

/** Tells whether the step that threw this error may succeed later without a change to the project. */
export function isTransient(error: unknown): boolean {
  if (error instanceof DockerError) return error.code !== 'DKR_REFUSED' && error.code !== 'DKR_FILTERED'
  return error instanceof NotYet || (error instanceof NetworkError && error.code === 'NET_NOT_YET')
}

/** The data of the project are missing, stale or otherwise unusable, so no container may start. */
export class NoData extends Error {
  override readonly name = 'NoData'
}
