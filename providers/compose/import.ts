import { Document, type YAMLMap } from 'yaml'
import type { Endpoint, ServiceInstance } from '../../discovery/catalog/types.ts'
import { parseGoDuration } from '../../runtime/duration.ts'
import { reachWishes } from '../reach/wishes.ts'
import { outsideCheck, programOf } from './health-test.ts'
import type { LintedService, LintReport } from './lint.ts'
import type { ComposeService } from './service.ts'

/** Service definitions for a watched folder, and the parts of the stack that they cannot express. */
interface ImportedServices {
  /** A file in YAML. */
  readonly yaml: string
  /** Names of the definitions. */
  readonly names: readonly string[]
  /** One sentence for each service that is left out, and for each part of a service that changes. */
  readonly notes: readonly string[]
  /** The reason for each service that is left out, by the name of the service. */
  readonly leftOut: ReadonlyMap<string, string>
}

interface CheckDefinition {
  readonly name: string
  readonly http?: string
  readonly method?: string
  readonly header?: Readonly<Record<string, readonly string[]>>
  readonly body?: string
  readonly tls_skip_verify?: boolean
  readonly tcp?: string
  readonly interval: string
  readonly timeout: string
  readonly failures_before_critical?: number
}

interface Definition {
  readonly name: string
  readonly id: string
  readonly port: number
  readonly address?: string
  readonly tags?: readonly string[]
  readonly meta?: Readonly<Record<string, string>>
  readonly labels?: Readonly<Record<string, string>>
  readonly checks?: readonly CheckDefinition[]
}

const SERVER_PORT =
  /^traefik\.(?:http|tcp|udp)\.services\.[^.]+\.loadbalancer\.(?:server|servers\[0\])\.port$/i
const TUNNEL = 'constellation.tunnel'
/** Labels that only the Docker source acts on. They have no effect in a file. */
const SOURCE_ONLY =
  /^constellation\.(enable|service|port|address|network|tags|meta\..+|check\..+|restart(\..+)?|run-once)$/i
/** Those of them that no field of the definition stands for. */
const NEEDS_ENGINE = /^constellation\.(check\.|restart|run-once)/i

/**
 * Makes service definitions of a stack, for a host whose agent does not watch the engine. Ports of containers become ports
 * of the host, also in labels for Traefik. A health check that probes a port inside the container becomes one that probes it
 * from outside.
 */
export function importProject(report: LintReport): ImportedServices {
  const notes: string[] = []
  const leftOut = new Map<string, string>()
  const definitions: { readonly definition: Definition; readonly where: string }[] = []
  for (const linted of report.services) {
    const definition = definitionOf(linted, notes, leftOut)
    if (definition !== null) definitions.push({ definition, where: linted.where })
  }
  const document = new Document({ services: definitions.map(({ definition }) => definition) })
  document.commentBefore = ` Services of the Compose project ${report.project}.`
  const list = document.get('services') as { items: YAMLMap[] } | undefined
  definitions.forEach(({ where }, index) => {
    const item = list?.items[index]
    if (item !== undefined) item.commentBefore = ` ${where}`
  })
  return {
    yaml: document.toString({ lineWidth: 0 }),
    names: definitions.map(({ definition }) => definition.name),
    notes,
    leftOut,
  }
}

function definitionOf(
  linted: LintedService,
  notes: string[],
  leftOut: Map<string, string>,
): Definition | null {
  const { instance, name, planned: service } = linted
  const leaveOut = (why: string) => {
    notes.push(`${name} is left out: ${why}`)
    leftOut.set(name, why)
    return null
  }
  if (instance === null) return leaveOut(linted.reason)
  const endpoints = linted.endpoints.map((endpoint) => onLoopback(endpoint, linted))
  const [main] = endpoints
  if (main === undefined) return leaveOut('no port of it is published')
  if (main.problem !== undefined && linted.tunnelled.includes(main.name))
    return leaveOut(
      `an agent that does not watch the engine needs port ${main.name} on its host. For the tunnel, 127.0.0.1 is enough`,
    )
  if (main.problem !== undefined) return leaveOut(main.problem)
  const chosen = service.ports.find(({ target, published, publishedLast }) => {
    return target === main.containerPort && (published === null || published !== publishedLast)
  })
  if (chosen !== undefined) {
    return leaveOut(
      `Docker chooses its port ${main.containerPort} at each start: publish it on one of your choice`,
    )
  }
  if (service.replicas > 1) notes.push(`${name} has ${service.replicas} copies, of which one is taken over`)
  const lost = [...service.labels.keys()].filter((label) => NEEDS_ENGINE.test(label))
  if (lost.length > 0) notes.push(`${name}: only an agent that watches the engine acts on ${lost.join(', ')}`)
  const labels = labelsOf({ ...instance, endpoints }, name, notes)
  const checks = checksOf(service, endpoints, main, notes)
  return {
    name: instance.name,
    id: instance.name,
    port: main.port,
    ...(main.address === '' || main.address === linted.address ? {} : { address: main.address }),
    ...(instance.tags.length === 0 ? {} : { tags: instance.tags }),
    ...(Object.keys(instance.meta).length === 0 ? {} : { meta: instance.meta }),
    ...(Object.keys(labels).length === 0 ? {} : { labels }),
    ...(checks.length === 0 ? {} : { checks }),
  }
}

/** A service file may lead a tunnel to a port that is published on loopback. */
function onLoopback(endpoint: Endpoint, { tunnelled, planned }: LintedService): Endpoint {
  const { problem: _, ...reached } = endpoint
  const found = planned.ports.find(({ target, protocol }) => `${target}/${protocol}` === endpoint.name)
  if (found === undefined || !tunnelled.includes(endpoint.name)) return endpoint
  return { ...reached, address: found.hostIp, port: found.published ?? 0 }
}

function labelsOf(instance: ServiceInstance, name: string, notes: string[]): Record<string, string> {
  const hostPort = (label: string, value: string): string | null => {
    const endpoint = instance.endpoints?.find(({ containerPort }) => String(containerPort) === value.trim())
    if (endpoint !== undefined && endpoint.problem === undefined) return String(endpoint.port)
    notes.push(`${name}: ${label}=${value} is left out: ${endpoint?.problem ?? 'there is no such port'}`)
    return null
  }
  const labels: Record<string, string> = {}
  for (const [label, value] of Object.entries(instance.labels ?? {})) {
    if (SOURCE_ONLY.test(label)) continue
    if (label === TUNNEL && Array.isArray(reachWishes(instance).tunnel)) {
      const ports = value.split(',').flatMap((port) => hostPort(label, port) ?? [])
      labels[label] = ports.join(',') || 'false'
      continue
    }
    if (!SERVER_PORT.test(label)) {
      labels[label] = value
      continue
    }
    const port = hostPort(label, value)
    if (port !== null) labels[label] = port
  }
  return labels
}

function checksOf(
  service: ComposeService,
  endpoints: readonly Endpoint[],
  main: Endpoint,
  notes: string[],
): readonly CheckDefinition[] {
  const { healthTest, healthRetries } = service
  const times = {
    interval: service.healthInterval || '30s',
    timeout: service.healthTimeout || '10s',
    ...(healthRetries > 1 ? { failures_before_critical: healthRetries } : {}),
  }
  const tcp = (port: number): CheckDefinition => ({
    name: `port ${port} answers`,
    tcp: `${hostOf(service, port)}:${port}`,
    ...times,
  })
  if (healthTest?.length === 0 || main.protocol !== 'tcp') return []
  if (healthTest === null) return [tcp(main.port)]
  const about = `${service.name}: its health check (${programOf(healthTest.slice(1))})`
  const wish = outsideCheck(healthTest, [service.name, service.containerName || service.name])
  const endpoint = endpoints.find(
    ({ containerPort, protocol }) => containerPort === wish?.port && protocol === 'tcp',
  )
  if (wish === null || endpoint === undefined || endpoint.problem !== undefined) {
    notes.push(`${about} cannot be run from outside; port ${main.port} is checked instead`)
    return [tcp(main.port)]
  }
  if (wish.kind === 'tcp') {
    if (wish.lost !== '') notes.push(`${about} becomes one that port ${endpoint.port} answers: ${wish.lost}`)
    return [tcp(endpoint.port)]
  }
  if (wish.lost !== '') notes.push(`${about} is taken over in part: ${wish.lost}`)
  const { method, headers, body, timeout } = wish.request
  return [
    {
      name: `${wish.path} answers`,
      http: `${wish.scheme}://${hostOf(service, endpoint.port)}:${endpoint.port}${wish.path}`,
      ...(method === '' && body === '' ? {} : { method: method || 'POST' }),
      ...(Object.keys(headers).length === 0 ? {} : { header: headers }),
      ...(body === '' ? {} : { body }),
      ...(wish.scheme === 'https' ? { tls_skip_verify: true } : {}),
      ...times,
      timeout: shorter(times.timeout, timeout),
    },
  ]
}

/** Where the host reaches a port of its own. One that is published on one address does not answer on loopback. */
function hostOf({ ports }: ComposeService, port: number): string {
  const hostIp =
    ports.find(({ published, protocol }) => published === port && protocol === 'tcp')?.hostIp ?? ''
  if (hostIp === '' || hostIp === '0.0.0.0') return '127.0.0.1'
  return hostIp.includes(':') ? `[${hostIp === '::' ? '::1' : hostIp}]` : hostIp
}

/** The shorter of two durations; "" stands for none. */
function shorter(one: string, other: string): string {
  try {
    return other !== '' && parseGoDuration(other) < parseGoDuration(one) ? other : one
  } catch {
    return one
  }
}
