/*
 * The agent has no privileges, and it may die. Work that needs root, or that must outlive the agent, therefore runs in helper
 * containers. Their image is empty, and the programs that they run are mounted from the host. This folder is what all kinds share:
 *
 *   definition.ts                   builds the request that creates a helper
 *   containers.ts                   the calls to the engine
 *   resident.ts                     the life cycle of a helper that the engine restarts
 *   one-off.ts                      the life cycle of a helper that exists for one piece of work
 *   commands.ts, socket-helper.ts   one-off helpers that run a command as root, and those among them that listen on a socket
 *   protocol.ts, exchange.ts        calls over that socket
 *   inside/                         code that runs in a helper
 */

import type Docker from 'dockerode'

/** An image without any file. A helper mounts its program and the libraries, so they still match after an upgrade of the host. */
export const EMPTY_IMAGE = 'localhost/constellation-guard:empty'

/** What one kind of helper needs. Unless it asks for them here, a helper has no network, no capabilities and nothing to write to. */
export interface HelperSpec {
  /** A `never-started` container only holds mounts, so the fields about a process do not apply to it. */
  readonly lifetime: 'resident' | 'one-off' | 'never-started'
  /** The labels by which the owner finds the container again. */
  readonly labels: Readonly<Record<string, string>>
  readonly image?: string | undefined
  readonly entrypoint?: readonly string[]
  readonly args?: readonly string[]
  readonly env?: readonly string[]
  readonly mounts: readonly Docker.MountSettings[]
  /** The name of a Docker network, or `host`. */
  readonly network?: string
  /** The helper runs as nobody, instead of as the host's root. */
  readonly isNobody?: boolean
  readonly capabilities?: readonly string[]
  /** The helper also has the capabilities that Docker gives to ordinary containers. */
  readonly keepsDefaultCapabilities?: boolean
  /** The helper mounts file systems, which Docker's AppArmor profile forbids. */
  readonly isMounting?: boolean
  /** 1024 by default. */
  readonly openFilesMax?: number
  /** The helper holds passwords or prints users' data, so it leaves neither a log nor a core dump. */
  readonly hasSecrets?: boolean
  /** Fields of the engine's request that only one kind of helper needs. */
  readonly config?: Docker.ContainerCreateOptions
  readonly hostConfig?: Docker.HostConfig & { readonly CgroupnsMode?: 'host' }
}

/** The request that creates a helper. */
export type HelperDefinition = Docker.ContainerCreateOptions & { readonly name: string }

/** Builds the request that creates a helper of this name. */
export function helperDefinition(name: string, spec: HelperSpec): HelperDefinition {
  const container = {
    ...spec.config,
    name,
    Image: spec.image ?? EMPTY_IMAGE,
    ...(spec.entrypoint && { Entrypoint: [...spec.entrypoint] }),
    ...(spec.args && { Cmd: [...spec.args] }),
    Labels: spec.labels,
    HostConfig: { ...spec.hostConfig, Mounts: [...spec.mounts], NetworkMode: spec.network ?? 'none' },
  }
  if (spec.lifetime === 'never-started') return container
  return {
    ...container,
    User: spec.isNobody ? '65534:65534' : '0:0',
    Env: [...(spec.env ?? [])],
    // A helper is no service, so neither the catalog nor Traefik may pick it up.
    Labels: { ...spec.labels, 'constellation.enable': 'false', 'traefik.enable': 'false' },
    HostConfig: { ...container.HostConfig, ...processSettings(spec) },
  }
}

function processSettings(spec: HelperSpec): Docker.HostConfig {
  const { capabilities, openFilesMax = 1024, hasSecrets } = spec
  return {
    ReadonlyRootfs: true,
    ...(!spec.keepsDefaultCapabilities && { CapDrop: ['ALL'] }),
    ...(capabilities && { CapAdd: [...capabilities] }),
    // SELinux labels and remapped users would each keep a helper from the files and sockets that it mounts.
    SecurityOpt: ['no-new-privileges', 'label=disable', ...(spec.isMounting ? ['apparmor=unconfined'] : [])],
    ...(!spec.isNobody && { UsernsMode: 'host' }),
    ...(spec.lifetime === 'resident' && { RestartPolicy: { Name: 'always' } }),
    LogConfig: hasSecrets
      ? { Type: 'none', Config: {} }
      : { Type: 'json-file', Config: { 'max-size': '1m' } },
    Ulimits: [
      { Name: 'nofile', Soft: openFilesMax, Hard: openFilesMax },
      ...(hasSecrets ? [{ Name: 'core', Soft: 0, Hard: 0 }] : []),
    ],
  }
}
