import { readdirSync } from 'node:fs'
import { type ProcessTimes, processTimes } from '../process-cost.ts'

/** All processes by their pids. */
export type ProcessTable = ReadonlyMap<number, ProcessTimes>

/** Reads all processes except the threads of the kernel, which also work for the measurement. */
export function readProcesses(): ProcessTable {
  const all = new Map<number, ProcessTimes>()
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      const { isKernelThread, ...times } = processTimes(Number(pid))
      if (!isKernelThread) all.set(Number(pid), times)
    } catch {
      // The process has ended since the folder was listed.
    }
  }
  return all
}

/**
 * Returns the CPU seconds that processes outside the tree of `ownPid` have used between two readings, by their names.
 * A process that has ended counts for its parent. Orphans that have ended do not count, because the measurement's own daemons are among them.
 */
export function secondsOfOthers(
  before: ProcessTable,
  after: ProcessTable,
  ownPid: number,
): Map<string, number> {
  const used = new Map<string, number>()
  const add = (name: string, seconds: number): void => void used.set(name, (used.get(name) ?? 0) + seconds)
  const adoptsOrphans = ({ name, parent }: ProcessTimes): boolean => parent === 0 || name === 'systemd'
  const secondsOf = (each: ProcessTimes): number =>
    each.ownSeconds + (adoptsOrphans(each) ? 0 : each.childSeconds)
  for (const [pid, each] of after) if (!lineOf(pid, after).includes(ownPid)) add(each.name, secondsOf(each))
  for (const [pid, each] of before) {
    const line = lineOf(pid, before)
    const heirPid = line.find((one) => after.get(one)?.startTicks === before.get(one)?.startTicks)
    const heir = after.get(heirPid ?? 0)
    if (heir === undefined || line.includes(ownPid)) continue
    if (heirPid === pid || !adoptsOrphans(heir)) add(heir.name, -secondsOf(each))
  }
  return new Map([...used].filter(([, seconds]) => seconds > 0))
}

/** Returns a pid and those of its ancestors. */
function lineOf(pid: number, table: ProcessTable): number[] {
  const line: number[] = []
  for (let at = pid; table.has(at) && !line.includes(at); at = table.get(at)?.parent ?? 0) line.push(at)
  return line
}
