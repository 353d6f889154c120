import type { FollowedSource } from '../../../../providers/projects/project.ts'
import { collect } from '../../../../providers/projects/spec/collecting/collect.ts'
import { offered } from '../../../../providers/projects/spec/environment.ts'
import type { CallerEnvironment } from '../../../../providers/projects/version.ts'
import type { Revision, Source } from '../../../../providers/sources/source.ts'
import type { ProjectsContext } from '../api/context.ts'
import type { DeployRequest } from '../api/deploy/answers.ts'

/** The revision that a deploy takes its files from, and how the project is to follow the later ones. */
export interface FromSource extends Pick<FollowedSource, 'path' | 'files' | 'strategy'> {
  readonly source: Source
  readonly revision: Revision
  readonly given: CallerEnvironment
}

/**
 * What the command line would send for a checkout of the revision. It reads no file and no variable of this host.
 * @throws ProjectError `PRJ_REFUSED` for files that cannot be parsed or shipped; SourceError if no host gives them
 */
export async function requestFrom(
  { sources }: Pick<ProjectsContext, 'sources'>,
  name: string,
  { source, revision, path, files, strategy, given }: FromSource,
  signal: AbortSignal,
): Promise<DeployRequest> {
  const disk = await sources.open(source.name, revision.id, signal)
  const { bundle, filledFolders } = await collect(path, { disk, name, files, env: offered(given.variables) })
  return { bundle: { ...bundle, logins: given.logins }, filledFolders: [...filledFolders], strategy }
}
