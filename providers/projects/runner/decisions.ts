import { backoffMs } from '../../../runtime/backoff.ts'
import type { DataItem } from '../version.ts'
import type { ProjectContainer } from './containers.ts'
import type { RestartPolicy, ServicePlan } from './plan/plan.ts'
import type { TrackedContainer } from './saved-state.ts'

/** What the decisions need to know about a container. */
export type ContainerStatus = Pick<
  ProjectContainer,
  'state' | 'isUp' | 'exitCode' | 'isOutOfMemory' | 'health' | 'ports'
>

/** How a new container does. `serving`: it has no HEALTHCHECK, and has not stayed up for long enough. */
export type ContainerVerdict =
  | { readonly kind: 'healthy' | 'finished' }
  | { readonly kind: 'starting' | 'serving' | 'unhealthy' | 'ended'; readonly text: string }

/** How long a container without a HEALTHCHECK must stay up. */
export const STEADY_MS = 3_000
const RESTART_PAUSE = { firstMs: 500, maxMs: 30_000 }

/**
 * Judges a container that has been started.
 * @param facts.problem what `Traffic.problemOf` says
 * @param facts.replaces a container of its service was running, so the service is not one that ends
 */
export function verdictOn(
  container: ContainerStatus,
  service: Pick<ServicePlan, 'isJob' | 'restart'>,
  facts: { readonly problem: string | null; readonly upMs: number; readonly replaces: boolean },
): ContainerVerdict {
  if (!container.isUp) {
    const mayEnd = service.isJob || !(facts.replaces || restarts(container, service.restart, 0))
    return container.exitCode === 0 && mayEnd
      ? { kind: 'finished' }
      : { kind: 'ended', text: endOf(container) }
  }
  if (service.isJob) return { kind: 'starting', text: 'it has not ended yet' }
  const { status = 'healthy', output = '' } = container.health ?? {}
  if (status === 'unhealthy') return { kind: status, text: `is unhealthy${output && `: ${output}`}` }
  if (status === 'starting')
    return { kind: status, text: `its HEALTHCHECK has not passed${output && `: ${output}`}` }
  if (facts.problem !== null) return { kind: 'starting', text: facts.problem }
  if (container.health === null && facts.upMs < STEADY_MS)
    return { kind: 'serving', text: 'it has just started' }
  return { kind: 'healthy' }
}

/** What is wrong with a container that has been healthy, to follow its name; null if nothing is. */
export function troubleOf(
  container: ContainerStatus,
  isFinished: boolean,
  problem: string | null,
): string | null {
  const { isUp, exitCode, health } = container
  if (!isUp) return isFinished && exitCode === 0 ? null : endOf(container)
  if (health?.status === 'starting') return 'is starting'
  if (health?.status === 'unhealthy') return `is unhealthy${health.output && `: ${health.output}`}`
  return problem === null ? null : `is not ready: ${problem}`
}

/**
 * Whether a container that has ended is started again. Where the file does not say, one with a port or a HEALTHCHECK always is,
 * and any other unless it has succeeded.
 * @param attempts its restarts in a row so far
 */
export function restarts(
  container: ContainerStatus,
  { when, attemptsMax }: RestartPolicy,
  attempts: number,
): boolean {
  if (when === 'always' || when === 'no') return when === 'always'
  if (when === 'unset' && (container.ports.length > 0 || container.health !== null)) return true
  return container.exitCode !== 0 && attempts < (attemptsMax ?? Number.POSITIVE_INFINITY)
}

/** The pause before a restart that follows `attempts` others in a row, in milliseconds. */
export function restartPauseMs(attempts: number): number {
  return backoffMs(RESTART_PAUSE, attempts)
}

/** Such as `has ended with exit code 1`. */
export function endOf({ exitCode, isOutOfMemory }: ContainerStatus): string {
  return `has ended with exit code ${exitCode}${isOutOfMemory ? ', out of memory' : ''}`
}

/** Whether the old containers of a service must end before a new one starts. `data` has the `VOLUME`s of the images. */
export function stopsFirst(
  service: Pick<ServicePlan, 'name' | 'stopsFirst'>,
  data: readonly DataItem[],
  isOnce: boolean,
): boolean {
  const isOwn = ({ key, scope }: DataItem): boolean =>
    scope === 'local' && key.startsWith(`anonymous:${service.name}:`)
  return isOnce || service.stopsFirst || data.some(isOwn)
}

/**
 * The containers of other services that must end with the old ones of a service: those that have its port or its name,
 * those that live in the namespaces of the old ones, and those of removed services, which may be the same under its former name.
 * @param fresh its new containers
 */
export function inTheWay(
  service: Pick<ServicePlan, 'name' | 'containerName'>,
  { fresh, all, services, isCurrent }: Rivals,
): ProjectContainer[] {
  const old = all.filter((each) => each.service === service.name && !fresh.some(({ id }) => id === each.id))
  const portsOf = ({ bindings }: ProjectContainer) =>
    bindings.map((each) => `${each.hostPort}/${each.protocol}`)
  const [ports, data] = [fresh.flatMap(portsOf), fresh.flatMap(dataOf)]
  const isInTheWay = (other: ProjectContainer): boolean =>
    other.name === service.containerName ||
    old.some(({ id }) => other.joins.includes(id)) ||
    portsOf(other).some((port) => ports.includes(port)) ||
    (!services.has(other.service) && dataOf(other).some((source) => data.includes(source)))
  return all.filter((other) => other.service !== service.name && !isCurrent(other) && isInTheWay(other))
}

interface Rivals {
  readonly fresh: readonly ProjectContainer[]
  readonly all: readonly ProjectContainer[]
  /** Those of the new version. */
  readonly services: ReadonlySet<string>
  /** Whether the new version needs a container as it is. */
  readonly isCurrent: (container: ProjectContainer) => boolean
}

/**
 * The containers that come back after an update has failed: for each service that has none serving, those that were healthy last.
 * One of a removed service stays down while another has its data, since that may be the same service under a new name.
 * @param services those of the version that has failed
 */
export function comingBack(
  all: readonly (ProjectContainer & { readonly tracked: TrackedContainer | undefined })[],
  services: ReadonlySet<string>,
): ProjectContainer[] {
  const serving = all.filter(({ tracked }) => tracked?.isKept && tracked.share === null)
  const waiting = all.filter(
    ({ service, tracked }) => tracked?.isProven && !serving.some((each) => each.service === service),
  )
  const taken = serving.filter(({ service }) => services.has(service)).flatMap(dataOf)
  return [...Map.groupBy(waiting, ({ service }) => service)].flatMap(([service, candidates]) => {
    const [last] = candidates.toSorted((a, b) => (b.tracked?.turn ?? 0) - (a.tracked?.turn ?? 0))
    const same = candidates.filter(({ inputs }) => inputs === last?.inputs)
    return services.has(service)
      ? same
      : same.filter((each) => !dataOf(each).some((source) => taken.includes(source)))
  })
}

function dataOf({ mounts }: ProjectContainer): string[] {
  return mounts.flatMap(({ source, isWritable }) => (isWritable ? source : []))
}
