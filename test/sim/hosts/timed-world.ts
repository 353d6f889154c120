import type { Action } from '../event-queue.ts'
import { World } from '../world.ts'

/** A world for asynchronous code that uses the timers of the process. */
export class TimedWorld extends World {
  #failure: unknown = null

  /** Ends the run after the present event. An error that is thrown inside a listener would only be logged. */
  readonly fail = (error: unknown): void => {
    this.#failure ??= error
  }

  /** An event lasts until every promise that it has resolved has had its effect. */
  override after(delayMs: number, run: Action): void {
    super.after(delayMs, async () => {
      await run()
      await new Promise((resolve) => process.nextTick(resolve))
      const failure = this.#failure
      this.#failure = null
      if (failure !== null) throw failure
    })
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve))
  }

  /** Runs `work` while the timers and the monotonic clock of this thread follow virtual time. */
  async withTimers(work: () => Promise<void>): Promise<void> {
    const real = { setTimeout, setInterval, setImmediate, clearTimeout, clearInterval, performance }
    const clear = (timer?: { cancel(): void }) => timer?.cancel()
    Object.assign(globalThis, {
      setTimeout: (fire: () => void, ms: number) => this.#timer(fire, Math.max(1, ms), false),
      setInterval: (fire: () => void, ms: number) => this.#timer(fire, ms, true),
      setImmediate: (fire: () => void) => this.#timer(fire, 0, false),
      clearTimeout: clear,
      clearInterval: clear,
      performance: { now: () => this.now },
    })
    await work().finally(() => Object.assign(globalThis, real))
  }

  #timer(fire: () => void, ms: number, repeats: boolean) {
    let armed = 0
    const timer = {
      unref: () => timer,
      cancel: () => void armed++,
      refresh: () => {
        const own = ++armed
        this.after(ms, () => {
          if (own !== armed) return
          if (repeats) timer.refresh()
          fire()
        })
        return timer
      },
    }
    return timer.refresh()
  }
}
