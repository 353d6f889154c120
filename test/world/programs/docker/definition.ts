/* Reads the request that creates a container. */

import type Docker from 'dockerode'
import type { World } from '../../kernel/world.ts'
import { demandKnown, isEmpty, Refusal } from './requests.ts'

export type HostConfig = Docker.HostConfig
/** The settings of a container that an image may have too. */
export type Config = Omit<Docker.ContainerCreateOptions, 'HostConfig' | 'NetworkingConfig' | 'Entrypoint'> & {
  readonly Image: string
  readonly Entrypoint?: string[]
}

const CONFIG_FIELDS = `name Image Entrypoint Cmd Env User WorkingDir Labels Hostname Domainname Volumes ExposedPorts Healthcheck Tty
  StopSignal StopTimeout AttachStdin AttachStdout AttachStderr OpenStdin StdinOnce NetworkDisabled HostConfig NetworkingConfig`
const HOST_FIELDS = `Binds Mounts VolumesFrom Tmpfs ReadonlyRootfs NetworkMode PortBindings ExtraHosts RestartPolicy AutoRemove Init
  GroupAdd CgroupParent LogConfig`
/** The engine stores and shows these, but the world has nothing that they would limit or allow. */
const HOST_FIELDS_WITHOUT_EFFECT = `CapAdd CapDrop Privileged SecurityOpt UsernsMode CgroupnsMode PidMode IpcMode DeviceCgroupRules Ulimits
  Memory MemorySwap MemoryReservation NanoCpus CpuShares PidsLimit OomScoreAdj ShmSize Dns DnsSearch DnsOptions Links ConsoleSize Sysctls`

/** Fails the scene if a request has a field that the fake does not implement. */
export function checkFields(world: World, request: Docker.ContainerCreateOptions): void {
  demandKnown(world, 'a container', request, CONFIG_FIELDS)
  demandKnown(world, 'HostConfig', request.HostConfig, `${HOST_FIELDS} ${HOST_FIELDS_WITHOUT_EFFECT}`)
}

/** Completes the settings of a container with those of its image. @throws Refusal if it has no command */
export function configOf(request: Docker.ContainerCreateOptions, image: Partial<Config>): Config {
  const { name: _name, HostConfig, NetworkingConfig: _networks, ...own } = request
  const entrypoint = own.Entrypoint == null ? undefined : [own.Entrypoint].flat()
  const nameOf = (variable: string): string | undefined => variable.split('=', 1)[0]
  const ownNames = new Set(own.Env?.map(nameOf))
  const check = Object.entries(own.Healthcheck ?? {}).filter(([, value]) => !isEmpty(value))
  const config = {
    ...own,
    Image: own.Image ?? '',
    Entrypoint: (entrypoint ?? image.Entrypoint ?? []).filter(
      (word, _, all) => word !== '' || all.length > 1,
    ),
    Cmd: (isEmpty(own.Cmd) && isEmpty(entrypoint) ? image.Cmd : own.Cmd) ?? [],
    Env: [...(own.Env ?? []), ...(image.Env ?? []).filter((variable) => !ownNames.has(nameOf(variable)))],
    User: own.User || image.User || '',
    WorkingDir: own.WorkingDir || image.WorkingDir || '',
    Labels: { ...image.Labels, ...own.Labels },
    Volumes: { ...image.Volumes, ...own.Volumes },
    ExposedPorts: { ...image.ExposedPorts, ...own.ExposedPorts },
    Tty: own.Tty ?? false,
    ...((own.StopSignal || image.StopSignal) && { StopSignal: own.StopSignal || image.StopSignal }),
    ...((own.Healthcheck || image.Healthcheck) && {
      Healthcheck: { ...image.Healthcheck, ...Object.fromEntries(check) },
    }),
  }
  if (config.Entrypoint.length + config.Cmd.length === 0) throw new Refusal(400, 'No command specified')
  if (HostConfig?.AutoRemove && (HostConfig.RestartPolicy?.Name || 'no') !== 'no')
    throw new Refusal(400, "can't create 'AutoRemove' container with restart policy")
  return config as Config
}

/** Adds the defaults that an inspection shows. */
export function hostConfigOf({ HostConfig: given }: Docker.ContainerCreateOptions): HostConfig {
  return {
    AutoRemove: false,
    ...given,
    NetworkMode: given?.NetworkMode || 'default',
    RestartPolicy: { Name: '', MaximumRetryCount: 0, ...given?.RestartPolicy },
    LogConfig: { Type: given?.LogConfig?.Type || 'json-file', Config: given?.LogConfig?.Config ?? {} },
  }
}
