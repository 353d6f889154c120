import { LIMITS } from '../../../discovery/catalog/limits.ts'
import { parseRequirements, REQUIRES_RULE } from '../../../discovery/catalog/requirements.ts'
import type { Wisher } from '../../../discovery/catalog/wishes.ts'
import { hostOf } from '../../../discovery/host-port.ts'
import { DurationError, formatGoDuration, parseGoDuration } from '../../../runtime/duration.ts'
import { suggest } from '../../../runtime/suggest.ts'
import { byKey } from '../../../runtime/text.ts'
import { DNS_LABELS } from '../../public-dns/plan/labels.ts'
import { REACH_LABELS, reachWishes } from '../../reach/wishes.ts'
import { ROLE_LABELS } from '../../roles/wish.ts'
import type { Container, PortProtocol } from '../engine/container.ts'
import { withinLimits } from './label-limits.ts'
import type { DockerProblem } from './problem.ts'
import { readRegistrator } from './registrator.ts'

/** A check that the agent is to run against a port of a container. */
export interface CheckWish {
  readonly kind: 'http' | 'tcp' | 'grpc'
  /** Path of an HTTP check, name of a gRPC service, "" for TCP. */
  readonly target: string
  readonly scheme: 'http' | 'https'
  /** Container port; null = the main one. */
  readonly port: number | null
  readonly intervalMs: number
  readonly timeoutMs: number
  readonly failures: number
}

/** How often an unhealthy container may be restarted. */
export interface RestartWish {
  /** Most restarts per window. */
  readonly max: number
  readonly windowMs: number
}

/** What the labels of a container ask for. */
export interface ContainerWishes {
  /** Null if no label says so. */
  readonly enabled: boolean | null
  /** The label of registrator that keeps it out of the catalog unless `enabled` is true. */
  readonly ignoredBy: string | null
  /** Ports of the container that are no endpoints. */
  readonly ignoredPorts: readonly number[]
  readonly service: string | null
  readonly port: { readonly port: number; readonly protocol: PortProtocol } | null
  readonly address: string | null
  /** The network whose address others use. */
  readonly network: string | null
  /** The network from which Traefik would take the address. */
  readonly traefikNetwork: string | null
  readonly tags: readonly string[]
  readonly meta: Readonly<Record<string, string>>
  readonly weight: number | null
  readonly check: CheckWish | null
  readonly restart: RestartWish | null
  readonly runOnce: boolean
  /** Labels for views: every `traefik.*` label unchanged, and every valid `constellation.*` label in lower case. */
  readonly labels: Readonly<Record<string, string>>
  readonly problems: readonly DockerProblem[]
}

const PREFIX = 'constellation.'
const META = 'meta.'
const CHECK_MS = { interval: 10_000, timeout: 5_000 }
const RESTART_MAX = 3
const RESTART_WINDOW_MS = 15 * 60_000

/** The way out for labels that would send the agent to another host. */
export const CHECK_ELSEWHERE = 'define a check of another host in a service file or through the API'

/** Reads the text of a label. @throws Error whose message ends a sentence that begins with the label */
type Reader = (value: string) => unknown

/** Every label except `constellation.meta.*`, by the part after `constellation.`. */
export const LABELS: Readonly<Record<string, Reader>> = {
  enable: flag,
  service: (value) => {
    if (!/^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/.test(value)) {
      throw new Error('must be 1-63 of [A-Za-z0-9._-], with a letter or a digit at both ends')
    }
    return value
  },
  port: (value) => {
    const [, digits, protocol = 'tcp'] = /^([0-9]{1,5})(?:\/(tcp|udp))?$/.exec(value) ?? []
    return { port: range(digits ?? '', 1, 65_535, 'a port such as 80 or 53/udp'), protocol }
  },
  address: (value) => {
    const host = hostOf(value)
    if (host === null) throw new Error('must be an IP address or a host name')
    return host
  },
  network: nonEmpty,
  tags: list,
  requires: (value) => {
    if (value.length > LIMITS.labelValueChars || parseRequirements(value) === null)
      throw new Error(REQUIRES_RULE)
    return value
  },
  // The Traefik view reads these too, with the same bounds.
  tier: (value) => {
    if (value === 'priority') return value
    return range(value, 0, 1000, 'a whole number from 0 to 1000, of which 0 is the first, or priority')
  },
  weight: (value) => range(value, 0, 1000, 'a whole number from 0 to 1000'),
  canary: (value) => range(value.replace(/%$/, ''), 0, 100, 'a whole number of percent'),
  mirror: (value) => range(value.replace(/%$/, ''), 0, 100, 'a whole number of percent'),
  failover: (value) => {
    if (!list(value).every((item) => /^[1-5][0-9]{2}(-[1-5][0-9]{2})?$/.test(item))) {
      throw new Error('must be statuses such as 502-504 or 500,503')
    }
    return value
  },
  'local-first': flag,
  'zone-first': flag,
  'run-once': flag,
  // The agent sets these on the containers of a project.
  project: nonEmpty,
  'project.version': nonEmpty,
  'project.inputs': nonEmpty,
  'project.part-of': nonEmpty,
  'project.by-host': nonEmpty,
  'project.confirm-writes': nonEmpty,
  'domain-routers': list,
  'domain-middlewares': list,
  ...DNS_LABELS,
  ...ROLE_LABELS,
  ...REACH_LABELS,
  drain: flag,
  retries: flag,
  restart: (value) => {
    if (value !== 'on-unhealthy' && value !== 'no') throw new Error('must be on-unhealthy or no')
    return value === 'on-unhealthy'
  },
  'restart.max': (value) => range(value, 1, 100, 'a whole number from 1 to 100'),
  'restart.window': (value) => duration(value, 60_000, 86_400_000),
  'check.http': (value) => {
    if (!value.startsWith('/') || /[\s\p{Cc}]/u.test(value)) {
      throw new Error(`must be a path of the container, such as /health (${CHECK_ELSEWHERE})`)
    }
    return value
  },
  'check.tcp': flag,
  'check.grpc': (value) => {
    if (!/^[A-Za-z0-9._/-]*$/.test(value)) throw new Error('must be the name of a gRPC service, or empty')
    return value
  },
  'check.port': (value) => range(value, 1, 65_535, 'a port'),
  'check.scheme': (value) => {
    if (value !== 'http' && value !== 'https') throw new Error('must be http or https')
    return value
  },
  'check.interval': (value) => duration(value, 1_000, 3_600_000),
  'check.timeout': (value) => duration(value, 100, 600_000),
  'check.failures': (value) => range(value, 1, 100, 'a whole number from 1 to 100'),
}

/** Labels without which a container would get traffic where it must not, each with the effect of a wrong value. */
const FAILING_CLOSED: ReadonlyMap<string, string> = new Map([
  ['requires', 'is met by no node'],
  ['tunnel', 'counts as false'],
  ['reach.nodes', 'admits no other node'],
])

interface Alias {
  readonly label: string
  readonly value?: (text: string) => string | null
}

/** Labels of other tools, each with the label of ours that means the same. */
const ALIASES: ReadonlyMap<string, Alias> = new Map<string, Alias>([
  ['kop.bind.ip', { label: 'address' }],
  [
    'deunhealth.restart.on.unhealthy',
    { label: 'restart', value: (text) => (text.toLowerCase() === 'true' ? 'on-unhealthy' : null) },
  ],
])

/** Labels of kop that ask for something the source always does. */
const NOT_NEEDED: ReadonlyMap<string, string> = new Map([
  ['kop.merge-lbs', 'is not needed: copies of a service on several hosts are one service'],
  ['kop.namespace', 'has no effect: every Traefik of the cluster gets the same document'],
])

/** Reads what the labels of a container ask for. An invalid label becomes a problem and is otherwise ignored. */
export function readLabels({ labels: all, ports }: Pick<Container, 'labels' | 'ports'>): ContainerWishes {
  const problems: DockerProblem[] = []
  const values = new Map<string, unknown>()
  const meta: [string, string][] = []
  const labels = new Map<string, string>()
  const take = (name: string, value: string, label: string) => {
    const read = Object.hasOwn(LABELS, name) ? LABELS[name] : undefined
    if (read === undefined) {
      const near = suggest(name, Object.keys(LABELS))
      const hint = near === null ? 'see the Docker reference' : `did you mean ${PREFIX}${near}?`
      problems.push({ code: 'unknown', about: label, message: `${label} is not a label of ours; ${hint}` })
      return
    }
    try {
      values.set(name, read(value.trim()))
      labels.set(PREFIX + name, value.trim())
    } catch (error) {
      const what = (error as Error).message
      const effect = FAILING_CLOSED.get(name) ?? 'is left out'
      if (FAILING_CLOSED.has(name)) labels.set(PREFIX + name, 'invalid')
      problems.push({
        code: 'value',
        about: label,
        message: `${label} ${what}; ${JSON.stringify(value.slice(0, 80))} ${effect}`,
      })
    }
  }
  const sorted = Object.entries(all).sort(byKey)
  const registrator = registratorWishes(sorted, ports)
  problems.push(...registrator.problems)
  for (const same of registrator.same) take(...same)
  for (const [label, value] of sorted) {
    const lower = label.toLowerCase()
    const unused = NOT_NEEDED.get(lower)
    if (unused !== undefined) problems.push({ code: 'unused', about: label, message: `${label} ${unused}` })
    const alias = ALIASES.get(lower) ?? aliasOfService(lower)
    const ours = alias === undefined ? null : (alias.value?.(value) ?? (alias.value ? null : value))
    if (alias !== undefined && ours !== null) take(alias.label, ours, label)
  }
  // Our labels come after those of other tools, so they take precedence.
  for (const [label, value] of sorted) {
    const lower = label.toLowerCase()
    if (lower.startsWith('traefik.')) labels.set(label, value)
    else if (lower.startsWith(PREFIX + META)) meta.push([label.slice((PREFIX + META).length), value])
    else if (lower.startsWith(PREFIX)) take(lower.slice(PREFIX.length), value, label)
  }
  const traefik = (name: string) => sorted.find(([label]) => label.toLowerCase() === name)?.[1]
  const enabled = values.get('enable') as boolean | undefined
  const tags = (values.get('tags') as readonly string[] | undefined) ?? []
  const kept = withinLimits({ labels: [...labels], meta, tags })
  problems.push(...kept.problems)
  return {
    enabled: enabled ?? readFlag(traefik('traefik.enable')),
    ignoredBy: registrator.ignoredBy,
    ignoredPorts: registrator.ignoredPorts,
    service: (values.get('service') as string | undefined) ?? null,
    port:
      (values.get('port') as ContainerWishes['port'] | undefined) ?? traefikPort(sorted) ?? tunnelPort(kept),
    address: (values.get('address') as string | undefined) ?? null,
    network: (values.get('network') as string | undefined) ?? null,
    traefikNetwork: traefik('traefik.docker.network') ?? null,
    tags: kept.tags,
    meta: kept.meta,
    weight: (values.get('weight') as number | undefined) ?? null,
    check: checkWish(values, problems),
    restart: restartWish(values),
    runOnce: (values.get('run-once') as boolean | undefined) ?? false,
    labels: kept.labels,
    problems,
  }
}

/** True if a label defines a route of Traefik to the container. */
export function hasRoutes(labels: Readonly<Record<string, string>>): boolean {
  return Object.keys(labels).some((label) => /^traefik\.(http|tcp|udp)\./i.test(label))
}

/** True if Traefik sends visitors to the container: `traefik.enable` says so, or else a label defines a route. */
export function isBehindTraefik(labels: Readonly<Record<string, string>>): boolean {
  const [, enable] = Object.entries(labels).find(([label]) => label.toLowerCase() === 'traefik.enable') ?? []
  return readFlag(enable) ?? hasRoutes(labels)
}

function registratorWishes(
  sorted: readonly (readonly [string, string])[],
  ports: Container['ports'],
): ReturnType<typeof readRegistrator> {
  const all = Object.fromEntries(sorted.map(([label, value]) => [label.toLowerCase(), value]))
  const forTraefik = readFlag(all['traefik.enable']) === true
  return readRegistrator(sorted, {
    ports,
    mainPort: Number.parseInt(all[`${PREFIX}port`] ?? '', 10) || (traefikPort(sorted)?.port ?? null),
    isEnabled: readFlag(all[`${PREFIX}enable`]) ?? forTraefik,
    isRouted: forTraefik || hasRoutes(all),
    hasCheck: ['http', 'tcp', 'grpc'].some((kind) => `${PREFIX}check.${kind}` in all),
  })
}

function checkWish(values: ReadonlyMap<string, unknown>, problems: DockerProblem[]): CheckWish | null {
  const http = values.get('check.http') as string | undefined
  const grpc = values.get('check.grpc') as string | undefined
  const tcp = values.get('check.tcp') === true
  if (http === undefined && grpc === undefined && !tcp) {
    const idle = [...values.keys()].find((name) => name.startsWith('check.') && name !== 'check.tcp')
    if (idle !== undefined) {
      const message = `${PREFIX}${idle} has no effect without ${PREFIX}check.http, .tcp or .grpc`
      problems.push({ code: 'unused', about: PREFIX + idle, message })
    }
    return null
  }
  return {
    kind: http !== undefined ? 'http' : grpc !== undefined ? 'grpc' : 'tcp',
    target: http ?? grpc ?? '',
    scheme: (values.get('check.scheme') as CheckWish['scheme'] | undefined) ?? 'http',
    port: (values.get('check.port') as number | undefined) ?? null,
    intervalMs: (values.get('check.interval') as number | undefined) ?? CHECK_MS.interval,
    timeoutMs: (values.get('check.timeout') as number | undefined) ?? CHECK_MS.timeout,
    failures: (values.get('check.failures') as number | undefined) ?? 1,
  }
}

function restartWish(values: ReadonlyMap<string, unknown>): RestartWish | null {
  if (values.get('restart') !== true) return null
  return {
    max: (values.get('restart.max') as number | undefined) ?? RESTART_MAX,
    windowMs: (values.get('restart.window') as number | undefined) ?? RESTART_WINDOW_MS,
  }
}

/** The port of `traefik.http.services.X.loadbalancer.server.port`: HTTP before TCP before UDP, then the first by name. */
function traefikPort(sorted: readonly (readonly [string, string])[]): ContainerWishes['port'] {
  for (const section of ['http', 'tcp', 'udp']) {
    const path = new RegExp(
      `^traefik\\.${section}\\.services\\.[^.]+\\.loadbalancer\\.(server|servers\\[0\\])\\.port$`,
      'i',
    )
    const port = sorted.find(([label]) => path.test(label))?.[1].trim() ?? ''
    if (/^[0-9]{1,5}$/.test(port) && Number(port) >= 1 && Number(port) <= 65_535) {
      return { port: Number(port), protocol: section === 'udp' ? 'udp' : 'tcp' }
    }
  }
  return null
}

/** The first port that `constellation.tunnel` names, unless that would move a route, which leads to the main port. */
function tunnelPort(wisher: Wisher): ContainerWishes['port'] {
  const { tunnel } = reachWishes(wisher)
  return Array.isArray(tunnel) && !isBehindTraefik(wisher.labels ?? {})
    ? { port: tunnel[0], protocol: 'tcp' }
    : null
}

/** `kop.<service>.bind.ip` gives the address of one of several services of a container. Here a container is one service. */
function aliasOfService(label: string): Alias | undefined {
  return /^kop\.[^.]+\.bind\.ip$/.test(label) ? { label: 'address' } : undefined
}

function readFlag(value: string | undefined): boolean | null {
  if (value === undefined) return null
  try {
    return flag(value.trim())
  } catch {
    return null
  }
}

/** Reads what Go's ParseBool reads, as Traefik does. */
function flag(value: string): boolean {
  if (['1', 't', 'true'].includes(value.toLowerCase())) return true
  if (['0', 'f', 'false'].includes(value.toLowerCase())) return false
  throw new Error('must be true or false')
}

function nonEmpty(value: string): string {
  if (value === '' || value.length > 255) throw new Error('must be a name')
  return value
}

function list(value: string): readonly string[] {
  const items = value.split(',').map((item) => item.trim())
  if (items.some((item) => item === '' || item.length > LIMITS.tagChars)) {
    throw new Error('must be words with commas between them')
  }
  return [...new Set(items)]
}

function range(value: string, min: number, max: number, what: string): number {
  if (!/^[0-9]{1,9}$/.test(value) || Number(value) < min || Number(value) > max)
    throw new Error(`must be ${what}`)
  return Number(value)
}

/** A Go duration, or a number of seconds. */
function duration(value: string, minMs: number, maxMs: number): number {
  const what = `must be seconds or a duration such as 30s, from ${formatGoDuration(minMs)} to ${formatGoDuration(maxMs)}`
  try {
    const ms = /^[0-9]{1,9}$/.test(value) ? Number(value) * 1000 : parseGoDuration(value)
    if (ms < minMs || ms > maxMs) throw new Error(what)
    return Math.round(ms)
  } catch (error) {
    if (error instanceof DurationError) throw new Error(what)
    throw error
  }
}
