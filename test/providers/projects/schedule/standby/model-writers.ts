import type { WritesChange } from '../../../../../providers/projects/confirmation/held-writes.ts'
import { dataHolderOf, epochOf } from '../../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import { demand } from './invariants.ts'
import type { StandbyModel } from './model.ts'
import { ModelGate } from './model-gate.ts'
import type { StandbyHost } from './model-host.ts'
import { type ModelVolume, NO_WRITES, type Writes, writesAfter } from './model-pool.ts'

const RAFT_DELAYS_MS = [0, 0, 500, 1_000, 2_000, 4_000, 8_000, 20_000]

/** The clients of a project with `--confirm-writes`, the gates of all hosts, and the promise that those give. */
export class ModelWriters {
  /** No client waits for an answer. The containers still write. */
  isIdle = false
  /** Reads and writes of the holder are delayed, and some writes are lost. */
  isRaftFlaky = false
  /** How long a snapshot takes to reach the standby. */
  cycleMs = 0
  /** The holder's writes that have neither committed nor failed yet. They outlive the agent that has sent them. */
  readonly inFlight = new Set<WritesChange & { readonly atMs: number }>()
  readonly counts = { released: 0, refused: 0 }
  /** Each state that the record has entered. */
  readonly states: (string | undefined)[] = []
  readonly gates = new Map<StandbyHost, ModelGate>()
  readonly #model: StandbyModel
  /** The latest acknowledged write of each subvolume. */
  readonly #acknowledged = new Map<ModelVolume | undefined, Writes>()
  /** The subvolumes that were left under the promise, with the data that the project went on with. */
  readonly #left = new Map<ModelVolume | undefined, Writes>()
  /** By pool and epoch. They stay known here when a host loses its disk. */
  readonly #volumes = new Map<string, ModelVolume>()

  constructor(model: StandbyModel) {
    this.#model = model
  }

  raftDelayMs(): number {
    return this.isRaftFlaky
      ? (RAFT_DELAYS_MS[Math.floor(this.#model.random() * RAFT_DELAYS_MS.length)] ?? 0)
      : 0
  }

  /** Sends a compare-and-set, and returns after how many milliseconds its result is known. */
  propose(change: WritesChange): number {
    if (this.isRaftFlaky && this.#model.random() < 0.2) return Infinity
    const delayMs = this.raftDelayMs()
    this.inFlight.add({ ...change, atMs: this.#model.nowMs + delayMs })
    return delayMs
  }

  work(): void {
    const model = this.#model
    for (const host of model.hosts) {
      if (host.condition === 'off' || host.condition === 'restarting') this.gates.delete(host)
      else this.gates.getOrInsertComputed(host, () => new ModelGate(host, model, this))
      if (!this.isIdle) this.#answer(host)
      this.gates.get(host)?.work()
    }
    for (const change of this.inFlight) {
      if (model.nowMs < change.atMs || !model.hasQuorum) continue
      this.inFlight.delete(change)
      if (change.index === model.index) model.command(() => change.next)
      else model.invariants.reached.add('a late write of the holder fails')
    }
    if (model.project?.standby?.writes === 'confirming') this.#demandOnStandby(model.project)
  }

  /** Judges a change of the record. */
  changed(before: Project, project: Project): void {
    const [was, is] = [before.standby?.writes, project.standby?.writes]
    if (was !== is) {
      this.states.push(is)
      this.#model.invariants.reached.add(`from ${was} to ${is}`)
    }
    if (
      project.move?.kind === 'takeover' &&
      project.move.step === 'copying' &&
      before.move?.id === project.move.id
    )
      demand(was === is, 'the state changes during a takeover')
    if (was === undefined || !before.move?.kind?.endsWith('takeover') || epochOf(project) === epochOf(before))
      return
    if (before.move?.kind !== 'takeover' && was !== 'confirming') return
    const base = this.#model.holder.keeper.poolOf(project).find(project.standby?.epochs.at(-1)?.base)
    const volume = this.#volumeOf(before)
    this.#left.set(volume, base?.data ?? NO_WRITES)
    demand(this.#isIn(base?.data, volume), 'an acknowledged write is missing after a takeover')
    this.#model.invariants.reached.add(`confirmed ${before.move?.kind}`)
  }

  #answer(host: StandbyHost): void {
    const { mounted, isGated, condition } = host
    if (mounted === null) return
    const { data } = mounted
    const end = (isReleased: boolean): void => {
      this.counts[isReleased ? 'released' : 'refused']++
      if (!isReleased) return
      if (data.count > (this.#acknowledged.get(mounted)?.count ?? 0)) this.#acknowledged.set(mounted, data)
      if (this.#left.has(mounted))
        demand(
          this.#isIn(this.#left.get(mounted), mounted),
          'a write is acknowledged that a takeover has left behind',
        )
    }
    if (!isGated) end(true)
    else if (condition !== 'frozen') this.gates.get(host)?.answer(end)
  }

  /** The holder may die at any moment, so this finds a bug without the luck of a takeover at the right one. */
  #demandOnStandby(project: Project): void {
    const pool = this.#model.host(project.standby?.node ?? '').keeper.poolOf(project)
    const volume = this.#volumeOf(project)
    // A standby that has booted, perhaps with another disk, declines until its next copy.
    if (pool.ageMs(project) === Infinity) return
    demand(
      this.#isIn(pool.bestCopy(project)?.data, volume),
      'a takeover now would lose an acknowledged write',
    )
  }

  #volumeOf(project: Project): ModelVolume | undefined {
    const key = `${project.standby?.pool} ${epochOf(project)}`
    const live = this.#model.host(dataHolderOf(project)).keeper.poolOf(project).live.get(epochOf(project))
    if (live !== undefined) this.#volumes.set(key, live)
    return this.#volumes.get(key)
  }

  /** Tells whether some data have all acknowledged writes of a subvolume. */
  #isIn(data: Writes | undefined, volume: ModelVolume | undefined): boolean {
    const last = this.#acknowledged.get(volume)
    return last === undefined || writesAfter(last, data ?? NO_WRITES) !== null
  }
}
