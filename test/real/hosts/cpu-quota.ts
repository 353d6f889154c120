import { existsSync, globSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readOrEmpty } from '../../../runtime/read.ts'
import type { Host } from './host.ts'

const ROOT = '/sys/fs/cgroup'
const PERIOD_US = 100_000

/** Limits a running host to a share of one core, together with its containers and the commands that are typed there. */
export class CpuQuota {
  readonly #host: Host
  readonly #isVersion1 = existsSync(join(ROOT, 'cpu/cpu.cfs_quota_us'))
  readonly #group: string

  /** @throws Error if this machine has control groups of version 2, and gives the hosts no CPU controller */
  constructor(host: Host, cores: number) {
    this.#host = host
    const groups = readFileSync(`/proc/${host.pid}/cgroup`, 'utf8')
    const ofSystemd = join(ROOT, this.#isVersion1 ? 'unified' : '', /^0::(.*)$/m.exec(groups)?.[1] ?? '')
    const ofHost = dirname(ofSystemd)
    if (!this.#isVersion1) {
      this.#group = ofHost
      writeFileSync(join(ofHost, 'cpu.max'), `${cores * PERIOD_US} ${PERIOD_US}`)
      host.commandGroup = ofSystemd
      return
    }
    this.#group = join(ROOT, 'cpu', /:cpu(?:,\w+)?:(.*)$/m.exec(groups)?.[1] ?? '', `host-${host.pid}`)
    mkdirSync(this.#group)
    writeFileSync(join(this.#group, 'cpu.cfs_quota_us'), `${cores * PERIOD_US}`)
    moveProcesses(ofHost, this.#group)
    host.commandGroup = this.#group
  }

  /** The share of the periods so far in which the host has wanted more than its quota. */
  get throttledShare(): number {
    const stat = readFileSync(join(this.#group, 'cpu.stat'), 'utf8')
    return Number(/nr_throttled (\d+)/.exec(stat)?.[1]) / Number(/nr_periods (\d+)/.exec(stat)?.[1])
  }

  [Symbol.dispose](): void {
    this.#host.commandGroup = null
    if (this.#isVersion1) {
      writeFileSync(join(this.#group, 'cpu.cfs_quota_us'), '-1')
      moveProcesses(this.#group, dirname(this.#group))
      try {
        rmdirSync(this.#group)
      } catch {
        // A process is just ending. The group that stays limits nothing.
      }
    } else if (this.#host.isOn) writeFileSync(join(this.#group, 'cpu.max'), 'max')
  }
}

/** Moves the processes of a group and of those below it. The later passes catch the children that were forked meanwhile. */
function moveProcesses(from: string, to: string): void {
  for (let pass = 0; pass < 3; pass++)
    for (const pid of globSync(join(from, '**/cgroup.procs')).flatMap(
      (file) => readOrEmpty(file).match(/[1-9]\d*/g) ?? [],
    ))
      try {
        writeFileSync(join(to, 'cgroup.procs'), pid)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
}
