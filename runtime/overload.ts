import { availableParallelism, loadavg } from 'node:os'
import { readOrEmpty } from './read.ts'

/** The agent's unit hides /proc/pressure. In a host that is a container, these files are about that container only. */
const PRESSURE_FILES = ['/sys/fs/cgroup/cpu.pressure', '/sys/fs/cgroup/unified/cpu.pressure']
const WAITING_PERCENT_MIN = 60
const LOAD_PER_CORE_MIN = 2

/** What a finding advises if a time limit was missed on an overloaded host. */
export const OVERLOAD_REMEDY =
  'The agent keeps trying, with longer time limits. Find what takes the processor with `top` or `docker stats`, and limit it with `cpus:` or move it to another host.'

/**
 * Returns the clause that ends a message about a missed time limit; empty unless this host is short of processor time.
 * The kernel's pressure also counts the time that a quota withholds. The agent's own delays would say little, because of its CPU
 * weight. A kernel that measures no pressure, as that of Raspberry Pi OS, is judged by its load.
 */
export function overloadClause(
  pressure = PRESSURE_FILES.map(readOrEmpty).join(''),
  loadPerCore = (loadavg()[0] ?? 0) / availableParallelism(),
): string {
  const averages = /^some avg10=(\S+) avg60=(\S+)/.exec(pressure)?.slice(1).map(Number)
  const clause = (evidence: string): string => `; the host is overloaded (${evidence})`
  // The clause has no current figure, because a problem whose text changes is logged and reported again.
  if (averages === undefined)
    return loadPerCore > LOAD_PER_CORE_MIN
      ? clause(`its load is above ${LOAD_PER_CORE_MIN} for each core`)
      : ''
  return Math.max(...averages) > WAITING_PERCENT_MIN
    ? clause('programs wait for the processor most of the time')
    : ''
}

/** Tells whether this host is short of processor time. */
export function isOverloaded(): boolean {
  return overloadClause() !== ''
}
