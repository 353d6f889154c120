import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import type { Clock } from '../../../runtime/clock.ts'

export const STEP_MS = 10
/** A message takes a turn of the event loop, and no virtual time. */
const TURNS_PER_STEP = 6

export const clock: Clock = { now: () => Date.now(), wall: () => Date.now() }

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

/** Runs `work` while all timers and `clock` follow a virtual time. @throws Error if it takes more than ten minutes of that */
export async function inVirtualTime<T>(work: () => Promise<T>): Promise<T> {
  mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] })
  syncBuiltinESMExports()
  try {
    let isOver = false
    const result = work().finally(() => {
      isOver = true
    })
    result.catch(() => {})
    while (!isOver) {
      if (clock.now() > 600_000) throw new Error('the work has not ended in ten virtual minutes')
      for (let turn = 0; turn < TURNS_PER_STEP; turn++) await new Promise(setImmediate)
      mock.timers.tick(STEP_MS)
    }
    return await result
  } finally {
    mock.timers.reset()
    syncBuiltinESMExports()
  }
}
