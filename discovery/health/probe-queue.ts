import type { Timer, Timers } from '../../runtime/clock.ts'

/** Bounds of the queue. */
export interface ProbeQueueOptions {
  /** Most concurrent quick probes. Default 64. */
  readonly quickMax?: number
  /** Most concurrent slow probes. These mostly wait, so they cost little. Default 256. */
  readonly slowMax?: number
  /** A probe that takes longer is slow, and the next one of its check starts as a slow one. Default 500. */
  readonly slowAfterMs?: number
}

/** The probes of one check. */
export interface ProbeTask {
  /** What is probed. One target gets at most a quarter of the places. */
  readonly target: string
  /** Runs one probe. Never rejects. */
  run(): Promise<void>
}

/** Largest share of a lane for one target. */
const TARGET_SHARE = 1 / 4

/**
 * Limits how many probes run at once, so that slow targets do not delay others. There are two lanes, each with its own places. A
 * probe starts in the quick lane unless the last one of its check was slow. After `slowAfterMs` it moves to the slow lane. So a
 * hanging target takes a quick place only once, for half a second; after that, slow probes wait only for each other. Within a
 * lane probes start in order of arrival, but no target gets more than a quarter of the places.
 */
export class ProbeQueue {
  readonly #timers: Timers
  readonly #slowAfterMs: number
  readonly #quick: Lane
  readonly #slow: Lane
  readonly #wasSlow = new WeakSet<ProbeTask>()

  constructor(options: ProbeQueueOptions, collaborators: { readonly timers: Timers }) {
    this.#timers = collaborators.timers
    this.#slowAfterMs = options.slowAfterMs ?? 500
    this.#quick = new Lane(options.quickMax ?? 64)
    this.#slow = new Lane(options.slowMax ?? 256)
  }

  /** Number of running probes. */
  get running(): number {
    return this.#quick.busy + this.#slow.busy
  }

  /** Number of running probes in the slow lane. */
  get slow(): number {
    return this.#slow.busy
  }

  /** Number of probes that wait for a place. A task waits at most once, so the number of checks bounds it. */
  get waiting(): number {
    return this.#quick.waiting.size + this.#slow.waiting.size
  }

  /** Runs the task as soon as there is a place for it. */
  add(task: ProbeTask): void {
    const lane = this.#wasSlow.has(task) ? this.#slow : this.#quick
    lane.waiting.add(task)
    this.#drain(lane)
  }

  /** Removes a waiting task. The caller has to end one that is running. */
  remove(task: ProbeTask): void {
    this.#quick.waiting.delete(task)
    this.#slow.waiting.delete(task)
  }

  #drain(lane: Lane): void {
    for (const task of lane.waiting) {
      if (lane.full) return
      if (lane.takes(task.target)) {
        lane.waiting.delete(task)
        void this.#run(task, lane)
      }
    }
  }

  async #run(task: ProbeTask, first: Lane): Promise<void> {
    let lane = first
    lane.enter(task.target)
    let slow = false
    const timer: Timer = this.#timers.after(this.#slowAfterMs, () => {
      slow = true
      // Without a free place there, it stays in the quick lane.
      if (lane !== this.#quick || !this.#slow.takes(task.target)) return
      lane.leave(task.target)
      lane = this.#slow
      lane.enter(task.target)
      this.#drain(this.#quick)
    })
    try {
      await task.run()
    } finally {
      timer.cancel()
      lane.leave(task.target)
      if (slow) this.#wasSlow.add(task)
      else this.#wasSlow.delete(task)
      this.#drain(lane)
    }
  }
}

/** The places of one lane, and the tasks that wait for one. */
class Lane {
  readonly waiting = new Set<ProbeTask>()
  readonly #max: number
  readonly #targetMax: number
  readonly #byTarget = new Map<string, number>()
  busy = 0

  constructor(max: number) {
    this.#max = max
    this.#targetMax = Math.max(1, Math.ceil(max * TARGET_SHARE))
  }

  get full(): boolean {
    return this.busy >= this.#max
  }

  takes(target: string): boolean {
    return !this.full && (this.#byTarget.get(target) ?? 0) < this.#targetMax
  }

  enter(target: string): void {
    this.busy += 1
    this.#byTarget.set(target, (this.#byTarget.get(target) ?? 0) + 1)
  }

  leave(target: string): void {
    this.busy -= 1
    const left = (this.#byTarget.get(target) ?? 1) - 1
    if (left === 0) this.#byTarget.delete(target)
    else this.#byTarget.set(target, left)
  }
}
