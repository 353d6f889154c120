/* A figure counts only if nothing else has used the machine. The load average cannot tell that, because it includes the measurement itself. */
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { TICKS_PER_SECOND } from '../process-cost.ts'
import { readProcesses, secondsOfOthers } from './processes.ts'

/** The share of one core that other work may take on a quiet machine. */
const OTHER_CORES_MAX = 0.1
const LOOK_MS = 1_000

/** What else the machine did during a measurement. */
export interface OtherWork {
  readonly isQuiet: boolean
  /** The cores, and the share of other work. On a busy machine it also names the largest consumer. */
  readonly text: string
}

/** The machine that a measurement runs on. */
export interface Machine {
  /** Watches for one second at a time, until one was quiet or `seconds` have passed. Returns the last of them. */
  awaitQuiet(seconds?: number): Promise<OtherWork>
  /** Begins to watch, at no cost in between. The returned function tells what has happened since. */
  watch(): () => OtherWork
}

/** This machine, which must run Linux. Other work is that of all processes but this one and its descendants, and what a hypervisor withholds. */
export const THIS_MACHINE: Machine = {
  async awaitQuiet(seconds = 10) {
    for (let left = seconds; ; left--) {
      const since = this.watch()
      await sleep(LOOK_MS)
      const work = since()
      if (work.isQuiet || left <= 1) return work
    }
  },
  watch() {
    const [before, stolenBefore, fromMs] = [readProcesses(), stolenSeconds(), performance.now()]
    return () => {
      const used = secondsOfOthers(before, readProcesses(), process.pid)
      used.set('the hypervisor', stolenSeconds() - stolenBefore)
      return otherWork(used, (performance.now() - fromMs) / 1000)
    }
  },
}

/** Judges the CPU seconds that others have used, by their names, within `seconds`. */
export function otherWork(used: ReadonlyMap<string, number>, seconds: number): OtherWork {
  const cores = used.values().reduce((sum, each) => sum + each, 0) / seconds
  const isQuiet = cores <= OTHER_CORES_MAX
  const [largest] = [...used].sort(([, a], [, b]) => b - a)
  const text = `${availableParallelism()} cores (${cpus()[0]?.model}), other work took ${Math.round(cores * 100)} % of one`
  return { isQuiet, text: isQuiet ? text : `${text}, above all ${largest?.[0]}` }
}

/** Returns the reason for withholding a table. */
export function busyText({ text }: OtherWork): string {
  return `no table, because the machine is busy: ${text}. The limit is ${OTHER_CORES_MAX * 100} %, so stop that work`
}

function stolenSeconds(): number {
  return Number(readFileSync('/proc/stat', 'utf8').split(/\s+/, 9)[8]) / TICKS_PER_SECOND
}
