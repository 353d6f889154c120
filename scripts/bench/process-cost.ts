import { readdirSync, readFileSync } from 'node:fs'

/** Unit of the times in /proc, which is fixed in Linux. */
export const TICKS_PER_SECOND = 100

/** User and system time of a process, in seconds (proc(5), fields 14 and 15). */
export function cpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND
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
