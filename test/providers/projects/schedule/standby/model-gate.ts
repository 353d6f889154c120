import type { Versioned } from '../../../../../consensus/records/record.ts'
import { HeldWrites } from '../../../../../providers/projects/confirmation/held-writes.ts'
import type { SecuredCopy } from '../../../../../providers/projects/data/standby/cycles.ts'
import { epochOf, isBeingTakenOver } from '../../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import { demand } from './invariants.ts'
import type { StandbyModel } from './model.ts'
import type { StandbyHost } from './model-host.ts'
import type { ModelWriters } from './model-writers.ts'

const GIVE_UP_MS = 30_000
const CALL_MS = 3_000

/** What arrives later. */
interface Arrival {
  readonly atMs: number
  readonly arrive: () => void
}

/** One run of a host's agent, with the real `HeldWrites`. It follows `project-confirmer.ts`, `cycles.ts` and the gate. */
export class ModelGate {
  readonly held: HeldWrites
  readonly #host: StandbyHost
  readonly #model: StandbyModel
  readonly #writers: ModelWriters
  readonly #answers = new Set<{ readonly sinceMs: number; giveUp: () => void }>()
  readonly #waiting = new Set<(copy: SecuredCopy) => void>()
  #cycle: Arrival | null = null
  #call: Arrival | null = null
  #readAt: Project | null | undefined
  #progressAtMs = -Infinity
  /** The last moment at which something has excused a long wait. */
  #excusedAtMs = 0

  constructor(host: StandbyHost, model: StandbyModel, writers: ModelWriters) {
    this.#host = host
    this.#model = model
    this.#writers = writers
    this.held = new HeldWrites(host.name, {
      now: () => model.nowMs,
      progressAtMs: () => this.#progressAtMs,
      secure: (_project, done) => {
        this.#waiting.add(done)
        return () => this.#waiting.delete(done)
      },
      onChange: () => {},
    })
  }

  /** Holds an answer, and calls `end` with whether it was released. */
  answer(end: (isReleased: boolean) => void): void {
    const answer = { sinceMs: this.#model.nowMs, giveUp: () => {} }
    this.#answers.add(answer)
    answer.giveUp = this.held.hold((isReleased) => this.#answers.delete(answer) && end(isReleased))
  }

  work(): void {
    const [host, { nowMs, project }] = [this.#host, this.#model]
    if (
      !host.isConnected ||
      host.sickness ||
      this.#writers.isRaftFlaky ||
      (project && isBeingTakenOver(project))
    )
      this.#excusedAtMs = nowMs
    if (host.condition === 'frozen') return
    for (const answer of this.#answers) {
      if (nowMs - answer.sinceMs < GIVE_UP_MS) break
      demand(
        this.#excusedAtMs >= answer.sinceMs,
        'an answer is given up although the holder reaches a leader',
      )
      this.#answers.delete(answer)
      answer.giveUp()
    }
    this.#cycle = this.#unlessArrived(this.#cycle) ?? this.#beginCycle()
    this.#call = this.#unlessArrived(this.#call) ?? this.#beginCall()
    if (this.held.state) this.#model.invariants.reached.add(`writes ${this.held.state}`)
  }

  #unlessArrived(arrival: Arrival | null): Arrival | null {
    if (arrival === null || this.#model.nowMs < arrival.atMs) return arrival
    arrival.arrive()
    return null
  }

  #beginCycle(): Arrival | null {
    const { project } = this.#host
    const standby = this.#model.hosts.find(({ name }) => name === project?.standby?.node)
    if (this.#waiting.size === 0 || project === null || standby === undefined) return null
    const [served, receive] = [[...this.#waiting], standby.keeper.beginCycle(this.#host)]
    const arrive = (): void => {
      if (!receive?.()) return
      this.#progressAtMs = this.#model.nowMs
      for (const done of served)
        if (this.#waiting.delete(done)) done({ replica: standby.name, epoch: epochOf(project) })
    }
    return receive && { atMs: this.#model.nowMs + this.#writers.cycleMs, arrive }
  }

  /** The answer to a read may be stale when it arrives, and a write may commit long after its call has ended. */
  #beginCall(): Arrival | null {
    const [model, { project, isConnected }] = [this.#model, this.#host]
    const after = (delayMs: number, arrive = () => {}): Arrival => ({
      atMs: model.nowMs + Math.min(delayMs, CALL_MS),
      arrive,
    })
    if (project !== this.#readAt) {
      if (!isConnected) return null
      const read: Versioned<Project> = { value: model.project, index: model.index }
      this.#readAt = project
      return after(this.#writers.raftDelayMs(), () => this.held.see(read))
    }
    if (this.held.state === undefined && !this.held.isWaiting) return null
    const change = this.held.step(model.cluster)
    if (change === null) return null
    this.#readAt = undefined
    return isConnected ? after(this.#writers.propose(change)) : null
  }
}
