import { ProjectError } from '../model/errors.ts'

/** Creates the error for a project that cannot start because its data are missing or stale. */
export function noData(message: string): ProjectError {
  return new ProjectError('PRJ_NO_DATA', message)
}
