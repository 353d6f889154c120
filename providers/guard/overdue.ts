import {
  type GuardDeadline,
  type GuardDeadlines,
  type GuardTime,
  LEASE_LABEL,
  leaseIn,
  OPTIONAL_LEASE_LABEL,
} from './files.ts'

const RUN_ONCE_LABEL = 'constellation.run-once'

/** A container that is running, paused or about to be restarted. */
export interface RunningContainer {
  readonly id: string
  /** Without a slash in front. */
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
}

/** A container that must end. */
export interface Overdue {
  readonly container: RunningContainer
  /** Time until the kill; 0 = now. */
  readonly graceMs: number
  readonly reason: string
}

/** Whether a container runs under this lease. One that Compose has made anew has another id, but its name and labels. */
export function belongsTo(
  { id, name, labels }: RunningContainer,
  lease: string,
  { containers }: GuardDeadline,
): boolean {
  if (leaseIn(labels) === lease || containers.includes(id)) return true
  return containers.includes(`/${name}`) && runsOnce(labels)
}

/** Whether the time for the stop signal has come. */
export function hasPassed(deadline: GuardDeadline, now: GuardTime): boolean {
  return deadline.bootId !== now.bootId || deadline.stopAtMs <= now.uptimeMs
}

/**
 * The containers that must end now. Pure.
 * @param deadlines null if they cannot be read. Then nothing may run that could need one
 * @param withRunOnce whether the agent of this host looks after containers that have the label of run-once
 */
export function overdue(
  running: readonly RunningContainer[],
  deadlines: GuardDeadlines | null,
  now: GuardTime,
  withRunOnce: boolean,
): Overdue[] {
  const leases = Object.entries(deadlines?.leases ?? {})
  return running.flatMap((container) => {
    const own = leases.filter(([lease, deadline]) => belongsTo(container, lease, deadline))
    const passed = own.find(([, deadline]) => hasPassed(deadline, now))
    if (passed !== undefined) {
      const [lease, { bootId, killAtMs }] = passed
      const graceMs = bootId === now.bootId ? Math.max(0, killAtMs - now.uptimeMs) : 0
      return [{ container, graceMs, reason: `the lease ${lease} was not confirmed in time` }]
    }
    const { labels } = container
    const needsOne =
      LEASE_LABEL in labels ||
      (deadlines === null && (OPTIONAL_LEASE_LABEL in labels || (withRunOnce && runsOnce(labels))))
    if (own.length > 0 || !needsOne) return []
    const reason = deadlines === null ? 'the deadlines cannot be read' : 'this host does not hold its lease'
    return [{ container, graceMs: 0, reason }]
  })
}

function runsOnce(labels: RunningContainer['labels']): boolean {
  return Object.entries(labels).some(
    ([label, value]) => label.toLowerCase() === RUN_ONCE_LABEL && /^(true|t|1)$/i.test(value.trim()),
  )
}
