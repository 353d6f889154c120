import type { Clock } from '../../../../runtime/clock.ts'
import { FakeTimers } from '../../../fake-timers.ts'

/** A clock with timers that starts at the present second, and moves only when told to. */
export function stillClock(): Clock & FakeTimers {
  const timers = new FakeTimers()
  const start = Math.floor(Date.now() / 1000) * 1000
  return Object.assign(timers, { wall: () => start + timers.now() })
}
