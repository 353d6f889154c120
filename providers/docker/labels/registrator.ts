import type { Container, ContainerPort } from '../engine/container.ts'
import type { DockerProblem } from './problem.ts'

/** What the container and its other labels have settled. They take precedence. */
interface Settled {
  /** In ascending order. */
  readonly ports: readonly ContainerPort[]
  readonly mainPort: number | null
  /** A label asks for the catalog. */
  readonly isEnabled: boolean
  /** It has labels for Traefik, whose routes must keep their ports. */
  readonly isRouted: boolean
  readonly hasCheck: boolean
}

/** What the labels of registrator ask for. */
interface RegistratorWishes {
  /** Our labels that mean the same, without their prefix. A later one takes precedence. */
  readonly same: readonly (readonly [name: string, value: string, label: string])[]
  /** The label that keeps the container out of the catalog, if any. */
  readonly ignoredBy: string | null
  readonly ignoredPorts: readonly number[]
  readonly problems: readonly DockerProblem[]
}

/** `SERVICE_KEY` or `SERVICE_PORT_KEY`. */
interface Entry {
  readonly label: string
  readonly port: number | null
  /** In lower case. */
  readonly key: string
  readonly value: string
}

type Same = (value: string) => Readonly<Record<string, string>>

const SAME: ReadonlyMap<string, Same> = new Map<string, Same>([
  ['name', (service) => ({ service })],
  ['tags', (tags) => ({ tags })],
  ['check_http', httpCheck('http')],
  ['check_https', httpCheck('https')],
  ['check_tcp', () => ({ 'check.tcp': 'true' })],
  ['check_interval', (time) => ({ 'check.interval': time })],
  ['check_timeout', (time) => ({ 'check.timeout': time })],
])

/**
 * Reads the `SERVICE_*` labels. Registrator makes a service of each port, but here a container is one service. So the labels
 * of its main port count, and each label that does not count becomes a problem.
 */
export function readRegistrator(
  labels: readonly (readonly [string, string])[],
  settled: Settled,
): RegistratorWishes {
  const entries = entriesOf(labels)
  const ignores = entries.filter(({ key }) => key === 'ignore')
  const ignored = new Set(
    ignores.flatMap(({ port }) =>
      port === null || port === settled.mainPort || settled.isRouted ? [] : [port],
    ),
  )
  const left = settled.ports.filter(({ port }) => !ignored.has(port))
  const hasNoneLeft = left.length === 0 && settled.ports.length > 0 && settled.mainPort === null
  const whole = ignores.find(({ port }) => port === null || hasNoneLeft)
  const names = new Map(entries.filter(({ key }) => key === 'name').map(({ port, label }) => [port, label]))
  const named =
    settled.isRouted || settled.mainPort !== null ? undefined : left.find(({ port }) => names.has(port))
  const mainPort = settled.mainPort ?? (named ?? left[0])?.port ?? null
  const same: [string, string, string][] = []
  if (named !== undefined) same.push(['port', `${named.port}/${named.protocol}`, names.get(named.port) ?? ''])
  const problems: DockerProblem[] = []
  for (const entry of entries) {
    const { label, port, key, value } = entry
    if (port !== null && ignored.has(port)) continue
    const why = whyUnused(entry, { ...settled, mainPort })
    if (why !== null)
      problems.push({ code: 'unused', about: label, message: `${label} has no effect: ${why}` })
    else
      for (const [name, ours] of Object.entries(SAME.get(key)?.(value) ?? {})) same.push([name, ours, label])
  }
  return { same, ignoredBy: whole?.label ?? null, ignoredPorts: [...ignored], problems }
}

/** Names the variables for which there is no label. They do not count, because many programs have a SERVICE_NAME of their own. */
export function unreadVariables({ registratorVariables: names, labels }: Container): DockerProblem[] {
  return names
    .filter((name) => labels[name] === undefined)
    .map((about) => ({
      code: 'unused',
      about,
      message: `the environment variable ${about} is not read: if it is meant for registrator, make it a label`,
    }))
}

/** A wrong path gets no scheme, which would be reported as a second mistake. */
function httpCheck(scheme: string): Same {
  return (path) => ({ 'check.http': path, ...(path.trim().startsWith('/') && { 'check.scheme': scheme }) })
}

/** Those for all ports come first. An empty label counts as not set, as in registrator. */
function entriesOf(labels: readonly (readonly [string, string])[]): Entry[] {
  const entries = labels.flatMap(([label, value]) => {
    const [, digits, key] = /^service_(?:([0-9]{1,5})_)?(.+)$/.exec(label.toLowerCase()) ?? []
    if (key === undefined || value === '') return []
    return [{ label, port: digits === undefined ? null : Number(digits), key, value }]
  })
  return entries.sort((a, b) => (a.port ?? 0) - (b.port ?? 0))
}

function whyUnused({ port, key }: Entry, { mainPort, isEnabled, hasCheck }: Settled): string | null {
  if (key === 'ignore') {
    if (port !== null) return 'constellation.port or the labels for Traefik decide about the port'
    return isEnabled ? 'constellation.enable or traefik.enable is true' : null
  }
  if (port !== null && port !== mainPort) {
    return `a container is one service, and ${port} is not its main port; define another service in a service file`
  }
  const isCheck = key.startsWith('check_')
  if (isCheck && hasCheck) return 'constellation.check.* defines the check'
  if (SAME.has(key)) return null
  if (key === 'id') return 'the id of an instance is SERVICE@NODE'
  return isCheck
    ? 'use constellation.check.*, a HEALTHCHECK or a service file'
    : `write constellation.meta.${key}`
}
