/* The request with which Compose creates a container of a service. */

import type { ModelMount, ModelService } from '../../../../providers/projects/runner/plan/model.ts'
import { parseGoDuration } from '../../../../runtime/duration.ts'
import { byKey } from '../../../../runtime/text.ts'
import { demandOnly, refuse } from './failure.ts'
import type { Project } from './project.ts'
import type { Fields } from './service.ts'

/** The fields of a service that only change their names. */
const CONFIG = {
  ...{ image: 'Image', command: 'Cmd', entrypoint: 'Entrypoint', hostname: 'Hostname', user: 'User' },
  ...{ working_dir: 'WorkingDir', stop_signal: 'StopSignal' },
}
const HOST_CONFIG = {
  ...{ init: 'Init', read_only: 'ReadonlyRootfs', privileged: 'Privileged', cgroup_parent: 'CgroupParent' },
  ...{ cap_add: 'CapAdd', cap_drop: 'CapDrop', security_opt: 'SecurityOpt', pid: 'PidMode', ipc: 'IpcMode' },
  ...{ dns: 'Dns', dns_search: 'DnsSearch', dns_opt: 'DnsOptions' },
}
const CHECK_TIMES = { interval: 'Interval', timeout: 'Timeout', start_period: 'StartPeriod' }

/** Returns the body of `POST /containers/create`. The service must refer to others only by container. */
export function creationRequest(project: Project, key: string, name: string, labels: Fields): Fields {
  const service = project.services[key] as ModelService
  const { environment = {}, ports = [], expose = [], healthcheck, stop_grace_period } = service
  const { network_mode, pid, ipc, links, secrets = [], volumes_from = [] } = service
  if (
    [links, service.deploy?.restart_policy].some(Boolean) ||
    [network_mode, pid, ipc].some((mode) => mode?.startsWith('service:')) ||
    volumes_from.some((from) => !from.startsWith('container:'))
  )
    refuse(`a container with links, a restart_policy or parts of another service`)
  const [first] = endpointsOf(project, key, name)
  const exposed = [
    ...ports.map(portName),
    ...expose.map((port) => (port.includes('/') ? port : `${port}/tcp`)),
  ]
  return {
    ...renamed(service, CONFIG),
    AttachStdout: true,
    AttachStderr: true,
    Env: Object.entries(environment).map(([name, value]) => (value === null ? name : `${name}=${value}`)),
    Labels: { ...service.labels, ...labels },
    ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])),
    ...(healthcheck && { Healthcheck: check(healthcheck) }),
    ...(typeof stop_grace_period === 'string' && {
      StopTimeout: Math.floor(parseGoDuration(stop_grace_period) / 1000),
    }),
    HostConfig: {
      ...hostConfig(service),
      ...mounts(project, [...(service.volumes ?? []), ...secrets.map((each) => secretMount(project, each))]),
      NetworkMode: network_mode ?? first?.[0],
    },
    NetworkingConfig: { EndpointsConfig: Object.fromEntries(first ? [first] : []) },
  }
}

/** Returns the networks of a container by name. Before API 1.44 it is created in the first, and then connected to the others. */
export function endpointsOf(project: Project, key: string, name: string): (readonly [string, Fields])[] {
  const { networks = {}, external_links } = project.services[key] as ModelService
  return Object.entries(networks)
    .sort(byKey)
    .map(([network, options]) => {
      demandOnly(options ?? {}, ['aliases', 'ipv4_address'], 'a network of a service')
      const endpoint = {
        Aliases: [name, key, ...(options?.aliases ?? [])],
        ...(external_links?.length && { Links: external_links }),
        ...(options?.ipv4_address && { IPAMConfig: { IPv4Address: options.ipv4_address } }),
      }
      return [project.networks?.[network]?.name ?? network, endpoint]
    })
}

function hostConfig(service: ModelService): Fields {
  const { ports = [], restart = '', external_links, volumes_from } = service
  const { tmpfs, extra_hosts } = service as Record<string, string[] | undefined>
  const { limits, reservations } = (service.deploy?.resources ?? {}) as Record<string, Fields | undefined>
  const [Name, retries = 0] = restart.split(':')
  const PortBindings: Record<string, Fields[]> = {}
  for (const port of ports)
    PortBindings[portName(port)] = [
      ...(PortBindings[portName(port)] ?? []),
      { HostIp: port.host_ip ?? '', HostPort: port.published ?? '' },
    ]
  const memory = limits?.memory ?? service.mem_limit
  return {
    ...renamed(service, HOST_CONFIG),
    PortBindings,
    RestartPolicy: { Name, MaximumRetryCount: Number(retries) },
    ...(external_links?.length && { Links: external_links }),
    ...(volumes_from && { VolumesFrom: volumes_from.map((from) => from.split(':')[1]) }),
    ...(tmpfs && { Tmpfs: Object.fromEntries(tmpfs.map((entry) => `${entry}:`.split(':'))) }),
    ...(extra_hosts && { ExtraHosts: extra_hosts.map((entry) => entry.replace('=', ':')) }),
    ...(memory !== undefined && { Memory: Number(memory) }),
    ...(limits?.cpus !== undefined && { NanoCpus: Number(limits.cpus) * 1e9 }),
    ...(reservations?.memory !== undefined && { MemoryReservation: Number(reservations.memory) }),
  }
}

function secretMount(
  { secrets }: Project,
  { source, target = source }: { source: string; target?: string },
): ModelMount {
  const file = secrets?.[source]?.file ?? refuse('a secret without a file')
  return { type: 'bind', source: file, target, read_only: true, bind: { create_host_path: false } }
}

/** Compose uses `Binds`, for which the engine creates a missing folder, unless an option needs `Mounts`. */
function mounts(project: Project, all: readonly ModelMount[]): { Binds: string[]; Mounts: Fields[] } {
  const [Binds, Mounts] = [[] as string[], [] as Fields[]]
  for (const { type, source, target, read_only = false, bind = {}, volume = {}, ...others } of all) {
    demandOnly(others, [], 'a mount')
    demandOnly(bind, ['create_host_path'], 'a bind mount')
    demandOnly(volume, ['nocopy'], 'the mount of a volume')
    const Source = type === 'volume' && source ? project.volumes?.[source]?.name : source
    const options = renamed(volume, { nocopy: 'NoCopy' })
    if (Source !== undefined && bind.create_host_path !== false && Object.keys(options).length === 0)
      Binds.push(`${Source}:${target}:${read_only ? 'ro' : 'rw'}`)
    else
      Mounts.push({
        ...{ Type: type, Source, Target: target, ReadOnly: read_only },
        ...(type === 'volume' && { VolumeOptions: options }),
      })
  }
  return { Binds, Mounts }
}

function check({ disable, test, retries, ...times }: Fields): Fields {
  if (disable) return { Test: ['NONE'] }
  demandOnly(times, Object.keys(CHECK_TIMES), 'a healthcheck')
  const nanoseconds = Object.entries(renamed(times, CHECK_TIMES)).map(([name, text]) => [
    name,
    parseGoDuration(String(text)) * 1e6,
  ])
  return { Test: test, Retries: retries, ...Object.fromEntries(nanoseconds) }
}

function portName({ target, protocol = 'tcp' }: { target: number; protocol?: string }): string {
  return `${target}/${protocol}`
}

/** Returns those of the fields that have a value and a new name, under that name. */
export function renamed(fields: object, names: Readonly<Record<string, string>>): Fields {
  const entries = Object.entries(fields).filter(([field, value]) => field in names && value !== null)
  return Object.fromEntries(entries.map(([field, value]) => [names[field], value]))
}
