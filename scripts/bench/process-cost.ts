import { readdirSync, readFileSync } from 'node:fs'

/** Unit of the times in /proc, which is fixed in Linux. */
export const TICKS_PER_SECOND = 100

/** `PF_KTHREAD` in the flags of a process. */
const KERNEL_THREAD = 0x200000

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

/** Reads /proc/PID/stat. @throws Error if the process has ended */
export function processTimes(pid: number): ProcessTimes & { readonly isKernelThread: boolean } {
  const [, name = '', rest = ''] = /\((.*)\) (.*)/s.exec(readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? []
  const fields = rest.split(' ')
  // proc(5) counts the fields from 1, and the first after the name is number 3.
  const field = (number: number): number => Number(fields[number - 3])
  return {
    name,
    parent: field(4),
    isKernelThread: (field(9) & KERNEL_THREAD) !== 0,
    startTicks: field(22),
    ownSeconds: (field(14) + field(15)) / TICKS_PER_SECOND,
    childSeconds: (field(16) + field(17)) / TICKS_PER_SECOND,
  }
}

/** User and system time of a process, in seconds. */
export function cpuSeconds(pid: number): number {
  return processTimes(pid).ownSeconds
}

/** As `cpuSeconds` but to the nanosecond, for the threads that still run. */
export function exactCpuSeconds(pid: number): number {
  const nanoseconds = readdirSync(`/proc/${pid}/task`).map((thread) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10),
  )
  return nanoseconds.reduce((sum, each) => sum + each, 0) / 1e9
}

/** Bytes of pages that a process has made dirty, which the kernel must write. The file system's journal comes on top. */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
}

/** Resident memory of a process: all of it, its peak so far (`VmHWM`), or the part that no file backs (`RssAnon`). */
export function rssBytes(pid: number, field: 'VmRSS' | 'VmHWM' | 'RssAnon' = 'VmRSS'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1] ?? Number.NaN) * 1024
}
