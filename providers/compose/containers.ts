import { compareText } from '../../runtime/text.ts'
import type { Container } from '../docker/engine/container.ts'
import type { ComposePort } from './ports.ts'
import type { ComposeProject } from './project.ts'
import { type ComposeService, readService } from './service.ts'

/** A service of a Compose file, and the first container Compose would create for it. */
export interface PlannedContainer {
  readonly service: ComposeService
  readonly container: Container
  /** The container whose network it shares, if that is not of these files; else null. */
  readonly stranger: string | null
}

/** Stands for the port that Docker would choose at the start. It is the first port of Docker's range. */
const CHOSEN_PORT = 32_768

/** Begins the id of a container that is not of these files, because a service may have the same name. */
const STRANGER = '/'

/** The containers of a project as the engine would report them while they run, by the name of their service. */
export function plannedContainers(project: ComposeProject): ReadonlyMap<string, PlannedContainer> {
  const services = [...project.services].map(([name, tree]) => readService(name, tree))
  // The engine knows containers by their ids. Here the name of a service is the id of its container.
  const ids = new Map(services.map((service) => [containerName(service, project), service.name]))
  const containers = services.map((service, index) => containerOf(service, project, index, ids))
  const byId = new Map(containers.map((container) => [container.id, container]))
  return new Map(
    services.flatMap((service) => {
      const container = byId.get(service.name)
      return container === undefined
        ? []
        : [[service.name, { service, container, stranger: strangerOf(container, byId) }] as const]
    }),
  )
}

/** Follows `network_mode` from container to container until one is not of these files. */
function strangerOf(container: Container, byId: ReadonlyMap<string, Container>): string | null {
  const seen = new Set<string>()
  let id = container.id
  while (!seen.has(id)) {
    seen.add(id)
    const [, next] = /^container:(.+)$/.exec(byId.get(id)?.networkMode ?? '') ?? []
    if (next === undefined) return null
    if (!byId.has(next)) return next.replace(STRANGER, '')
    id = next
  }
  return null
}

function containerName({ name, containerName: told }: ComposeService, project: ComposeProject): string {
  return told === '' ? `${project.name}-${name}-1` : told
}

/** The network mode with the id of a container of these files, or with that of another container. */
function networkModeOf({ networkMode }: ComposeService, ids: ReadonlyMap<string, string>): string {
  const [, kind, name = ''] = /^(service|container):(.+)$/.exec(networkMode) ?? []
  if (kind === undefined) return networkMode
  return `container:${kind === 'service' ? name : (ids.get(name) ?? STRANGER + name)}`
}

function containerOf(
  service: ComposeService,
  project: ComposeProject,
  index: number,
  ids: ReadonlyMap<string, string>,
): Container {
  const { name, ports } = service
  const networks =
    service.networkMode === '' ? (service.networks.length > 0 ? service.networks : ['default']) : []
  const exposed = [
    ...ports.map(({ target, protocol }) => ({ port: target, protocol })),
    ...service.exposed.map((port) => ({ port, protocol: 'tcp' as const })),
  ]
  const distinct = new Map(exposed.map((port) => [`${port.port}/${port.protocol}`, port]))
  return {
    id: name,
    name: containerName(service, project),
    state: 'running',
    exitCode: 0,
    startedAt: '',
    health:
      service.healthTest === null || service.healthTest.length === 0
        ? null
        : { status: 'healthy', output: '' },
    mask: (text) => text,
    labels: {
      ...Object.fromEntries([...service.labels].map(([label, { value }]) => [label, value])),
      'com.docker.compose.project': project.name,
      'com.docker.compose.service': name,
      'com.docker.compose.container-number': '1',
    },
    registratorVariables: service.registratorVariables,
    ports: [...distinct.values()].sort((a, b) => a.port - b.port || compareText(a.protocol, b.protocol)),
    bindings: ports.map(bindingOf),
    networkMode: networkModeOf(service, ids),
    networks: networks.map((key) => ({
      name: project.networks.get(key)?.name ?? `${project.name}_${key}`,
      // The real address is unknown before the start, so this one is from the block for documentation (RFC 5737).
      ipv4: `192.0.2.${(index % 250) + 2}`,
      ipv6: '',
    })),
    restartPolicy: service.restart.split(':')[0] || 'no',
    stopSignal: 'SIGTERM',
    stopTimeoutSeconds: null,
    restartCount: 0,
  }
}

function bindingOf({ target, protocol, hostIp, published }: ComposePort): Container['bindings'][number] {
  return { port: target, protocol, hostIp, hostPort: published ?? CHOSEN_PORT }
}
