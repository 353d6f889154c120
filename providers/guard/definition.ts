import { hash } from 'node:crypto'
import { dirname, join, relative } from 'node:path'
import type Docker from 'dockerode'
import { EMPTY_IMAGE } from '../helpers/definition.ts'
import type { HelperProgram } from '../helpers/program.ts'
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

/** The request that creates a guard. Its name changes with anything else in it. */
export type GuardDefinition = Docker.ContainerCreateOptions & { readonly name: string }

/**
 * The guard's container: no network, no capabilities, nothing to write but its heartbeat. It is root only because root owns the
 * socket. An agent in a container lends it its own image.
 * @throws GuardError `GRD_UNSUPPORTED` if the engine cannot reach the folder or the socket of such an agent
 */
export function guardDefinition(plan: GuardPlan): GuardDefinition {
  const { node, folder, socket, withRunOnce, program, own } = plan
  const shared = (path: string): string => {
    const source = onHost(path, own)
    if (source !== null) return source
    throw new GuardError(
      'GRD_UNSUPPORTED',
      `the agent runs in a container, where ${path} is in no volume or mount`,
    )
  }
  const bind = (Source: string, Target: string, ReadOnly = true) => ({
    Type: 'bind' as const,
    Source,
    Target,
    ReadOnly,
  })
  const files = [...program.paths, ...program.libraries].flatMap((path) => {
    const source = onHost(path, own)
    return source === null ? [] : [bind(source, path)]
  })
  const definition = {
    Image: own?.Image ?? `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Entrypoint: [...program.command, GUARD_ARGUMENT],
    User: '0:0',
    WorkingDir: '/',
    Env: [
      `LD_LIBRARY_PATH=${[...new Set(program.libraries.map(dirname))].join(':')}`,
      'UV_THREADPOOL_SIZE=2',
    ],
    Labels: {
      [GUARD_LABELS.node]: node,
      [GUARD_LABELS.folder]: folder,
      'constellation.enable': 'false',
      'traefik.enable': 'false',
    },
    Healthcheck: { Test: ['NONE'] },
    HostConfig: {
      Mounts: [bind(shared(folder), INSIDE.folder, false), bind(shared(socket), INSIDE.socket), ...files],
      NetworkMode: 'none',
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      // SELinux and remapped users would each keep it from the socket.
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      UsernsMode: 'host',
      RestartPolicy: { Name: 'always' },
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      Ulimits: [{ Name: 'nofile', Soft: 1024, Hard: 1024 }],
    },
  }
  const digest = hash('sha256', JSON.stringify([definition, withRunOnce, program.revision]))
  const name = `constellation-guard-${digest.slice(0, 8)}`
  return { ...definition, name, Cmd: withRunOnce ? [name, WITH_RUN_ONCE] : [name] }
}

/** Where the engine finds a path of the agent; null if it is part of the agent's image. */
function onHost(path: string, own: GuardPlan['own']): string | null {
  if (own === null) return path
  const [mount] = own.Mounts.filter(
    ({ Source, Destination }) => Source !== '' && `${path}/`.startsWith(`${Destination}/`),
  ).toSorted((a, b) => b.Destination.length - a.Destination.length)
  return mount === undefined ? null : join(mount.Source, relative(mount.Destination, path))
}
