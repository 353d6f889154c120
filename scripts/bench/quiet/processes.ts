import { readdirSync, readFileSync } from 'node:fs'
import { TICKS_PER_SECOND } from '../process-cost.ts'

/** A process and the CPU time that it has used so far, from /proc/PID/stat. */
export interface ProcessTimes {
  readonly name: string
  readonly parent: number
  /** With the pid it identifies the process, because pids are used again. */
  readonly startTicks: number
  readonly ownSeconds: number
  /** The time of its children that have ended, with their children. */
  readonly childSeconds: number
}

/** All processes by their pids. */
export type ProcessTable = ReadonlyMap<number, ProcessTimes>

/** `PF_KTHREAD` in the flags of a process. */
const KERNEL_THREAD = 0x200000

/** Reads all processes except the threads of the kernel, which also work for the measurement. */
export function readProcesses(): ProcessTable {
  const all = new Map<number, ProcessTimes>()
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const [, name, rest = ''] = /\((.*)\) (.*)/s.exec(statOf(pid)) ?? []
    const fields = rest.split(' ')
    // proc(5) counts the fields from 1, and the first after the name is number 3.
    const field = (number: number): number => Number(fields[number - 3])
    if (name === undefined || field(9) & KERNEL_THREAD) continue
    all.set(Number(pid), {
      name,
      parent: field(4),
      startTicks: field(22),
      ownSeconds: (field(14) + field(15)) / TICKS_PER_SECOND,
      childSeconds: (field(16) + field(17)) / TICKS_PER_SECOND,
    })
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

function statOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    // The process has ended since the folder was listed.
    return ''
  }
}
