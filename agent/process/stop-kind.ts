import { existsSync } from 'node:fs'
import type { Timers } from '../../runtime/clock.ts'
import { outputOf } from '../../runtime/program.ts'
import { readOrEmpty } from '../../runtime/read.ts'
import { within } from '../../runtime/wait.ts'

const ASK_MS = 1_500

/**
 * Whether systemd is stopping this process for good, as by `systemctl stop` or a shutdown. The signal is the same as for a restart,
 * but the job of the unit differs. False if nobody can tell. Never rejects.
 */
export async function isStoppedForGood(timers: Timers): Promise<boolean> {
  const unit = ownUnit(readOrEmpty('/proc/self/cgroup'))
  if (unit === null) return false
  const asking = outputOf('systemctl', 'list-jobs', '--no-legend', '--no-pager', '--full', unit)
  const job = jobOf(unit, await within(timers, ASK_MS, asking, () => ''))
  // A shutdown may have ended D-Bus already. It bars logins first.
  return job === null ? existsSync('/run/nologin') : job === 'stop'
}

/** The service that a process belongs to, by the text of its /proc/PID/cgroup. */
export function ownUnit(cgroups: string): string | null {
  return /^(?:0:|\d+:name=systemd):.*\/(\w[^/\n]*\.service)$/m.exec(cgroups)?.[1] ?? null
}

/** The type of a unit's job in the output of `systemctl list-jobs`, such as `restart`. */
export function jobOf(unit: string, jobs: string): string | null {
  const lines = jobs.split('\n').map((line) => line.trim().split(/\s+/))
  return lines.find(([, name]) => name === unit)?.[2] ?? null
}
