import { setImmediate as nextTurn } from 'node:timers/promises'

/** A computation that yields wherever it may be paused. */
export type Steps<T> = Generator<void, T, void>

/** How many objects make one step. */
export const STEP_OBJECTS = 256
const TURN_MS = 10

/** Runs all steps without a pause. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}

/** Runs all steps, and lets the event loop turn between them every 10 ms. `now`: monotonic milliseconds. */
export async function inTurns<T>(steps: Steps<T>, now: () => number): Promise<T> {
  for (let began = now(); ; ) {
    const step = steps.next()
    if (step.done) return step.value
    if (now() - began < TURN_MS) continue
    await nextTurn()
    began = now()
  }
}
