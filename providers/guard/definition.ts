import { join, relative } from 'node:path'
import { CGROUP_ROOT } from '../../runtime/container-groups.ts'
import { type HelperDefinition, type HelperSpec, helperDefinition } from '../helpers/definition.ts'
import { mountOf } from '../helpers/mounts.ts'
import type { HelperProgram } from '../helpers/program.ts'
import { libraryPath } from '../helpers/program.ts'
import { residentName } from '../helpers/resident.ts'
import { GuardError } from './errors.ts'
import { GUARD_ARGUMENT, INSIDE, WITH_RUN_ONCE } from './invocation.ts'

/** The labels that say whose guard a container is. */
export const GUARD_LABELS = {
  node: 'io.constellation.guard',
  folder: 'io.constellation.guard.folder',
} as const

/** What a guard is made from. Paths are those that the agent sees. */
export interface GuardPlan {
  readonly node: string
  readonly folder: string
  readonly socket: string
  readonly withRunOnce: boolean
  readonly program: HelperProgram
  /** The container in which the agent runs; null if it runs on the host of the engine. */
  readonly own: {
    readonly Image: string
    readonly Mounts: readonly { readonly Source: string; readonly Destination: string }[]
  } | null
}

/**
 * Returns the request that creates the guard. The guard has no capabilities, and can write only to the shared folder and
 * the control groups. It uses the host's network to dial other agents, and listens on nothing. It is root only because root owns those groups and the engine's socket.
 * If the agent runs in a container, the guard uses the agent's image.
 * @throws GuardError `GRD_UNSUPPORTED` if the engine cannot reach the folder or the socket of such an agent
 */
export function guardDefinition(plan: GuardPlan): HelperDefinition {
  const { node, folder, socket, withRunOnce, program, own } = plan
  const shared = (path: string): string => {
    const source = onHost(path, own)
    if (source !== null) return source
    throw new GuardError(
      'GRD_UNSUPPORTED',
      `the agent runs in a container, where ${path} is in no volume or mount`,
    )
  }
  const files = [...program.paths, ...program.libraries].flatMap((path) => {
    const source = onHost(path, own)
    return source === null ? [] : [mountOf({ path: source }, path, true)]
  })
  const spec: HelperSpec = {
    lifetime: 'resident',
    labels: { [GUARD_LABELS.node]: node, [GUARD_LABELS.folder]: folder },
    image: own?.Image,
    network: 'host',
    entrypoint: [...program.command, GUARD_ARGUMENT],
    env: [libraryPath(program.libraries), 'UV_THREADPOOL_SIZE=2'],
    mounts: [
      mountOf({ path: shared(folder) }, INSIDE.folder),
      mountOf({ path: shared(socket) }, INSIDE.socket, true),
      mountOf({ path: CGROUP_ROOT }, INSIDE.groups),
      ...files,
    ],
    // The guard must not inherit these two settings from the agent's image.
    config: { WorkingDir: '/', Healthcheck: { Test: ['NONE'] } },
  }
  const name = residentName('guard', spec, withRunOnce, program.revision)
  return helperDefinition(name, { ...spec, args: withRunOnce ? [name, WITH_RUN_ONCE] : [name] })
}

/** Where the engine finds a path of the agent; null if it is part of the agent's image. */
function onHost(path: string, own: GuardPlan['own']): string | null {
  if (own === null) return path
  const [mount] = own.Mounts.filter(
    ({ Source, Destination }) => Source !== '' && `${path}/`.startsWith(`${Destination}/`),
  ).toSorted((a, b) => b.Destination.length - a.Destination.length)
  return mount === undefined ? null : join(mount.Source, relative(mount.Destination, path))
}
