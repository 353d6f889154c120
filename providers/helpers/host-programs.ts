/* What a container of the empty image needs to run the programs of its host. */

import { existsSync } from 'node:fs'
import type Docker from 'dockerode'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { ownContainerId } from '../docker/engine/own-container.ts'
import { HelperContainers } from './containers.ts'
import { mountOf } from './mounts.ts'
import type { HelperProgram } from './program.ts'
import { libraryPath } from './program.ts'

export const HOST_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const PROGRAM_FOLDERS = ['/usr', '/bin', '/sbin', '/lib', '/lib64']

/** Returns the mounts and variables for the host's programs, and for these further files. */
export function hostPrograms({ paths, libraries }: Pick<HelperProgram, 'paths' | 'libraries'>): {
  readonly mounts: readonly Docker.MountSettings[]
  readonly env: readonly string[]
} {
  const folders = PROGRAM_FOLDERS.filter((folder) => existsSync(folder))
  const isElsewhere = (path: string): boolean => !folders.some((folder) => path.startsWith(`${folder}/`))
  const all = [...folders, ...[...paths, ...libraries].filter(isElsewhere)]
  return {
    mounts: all.map((path) => mountOf({ path }, path, true)),
    env: [`PATH=${HOST_PATH}`, libraryPath(libraries), 'LC_ALL=C'],
  }
}

/** Says why this agent cannot start such containers, with the remedy; null if it can. @throws DockerError */
export async function hostProgramsProblem(
  engine: Pick<DockerEngine, 'use' | 'connect'>,
  signal: AbortSignal,
): Promise<string | null> {
  if ((await engine.connect(signal)).product === 'podman')
    return 'the engine is Podman; use a host with Docker'
  const id = ownContainerId()
  if (id === '') return null
  // An engine that does not know the agent's container runs inside it.
  const own = await new HelperContainers(engine).inspect(id, signal)
  return own === null ? null : 'the agent runs in a container; install it on the host itself'
}
