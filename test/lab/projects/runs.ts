/** One run of a container, from its first line to its last, in seconds of this machine's uptime. */
export interface Run {
  readonly host: string
  readonly from: number
  readonly to: number
}

/**
 * The program of a container that writes its run and the time five times a second. It ignores the stop signal, as the first process
 * of a container does, so it runs until it is killed.
 */
export const witness = (file: string): string =>
  `read run </proc/sys/kernel/random/uuid; while :; do read now rest </proc/uptime; echo "$run $now" >>${file}; sleep 0.2; done`

/** The runs in the files of `witness`, by their beginning. */
export function runsOf(logs: Readonly<Record<string, string>>): Run[] {
  const runs = new Map<string, Run>()
  for (const [host, log] of Object.entries(logs))
    for (const [, id = '', time] of log.matchAll(/^([0-9a-f-]{36}) (\d+\.\d\d)$/gm))
      runs.set(id, { host, from: runs.get(id)?.from ?? Number(time), to: Number(time) })
  return [...runs.values()].sort((a, b) => a.from - b.from)
}

/** The time without a copy before each run but the first. It is negative where two ran at once. */
export function gapsOf(runs: readonly Run[]): number[] {
  return runs
    .slice(1)
    .map(({ from }, index) => from - Math.max(...runs.slice(0, index + 1).map(({ to }) => to)))
}
