import type { Timer, Timers } from '../../runtime/clock.ts'

/** If a timer fires later than this, this process was stalled. */
const LATE_MS = 50
/** How often a late end is postponed. Bounds the total even if every timer is late. */
const EXTENSIONS_MAX = 8

/**
 * Counts `totalMs` down in slices and then calls `fire`. A slice that ends late counts only with its own length. So if this
 * process is stalled (a busy event loop, SIGSTOP, a paused machine), the awaited event loses at most one slice. Timers fire
 * before sockets are read. Therefore a late end is postponed by its delay, at most a slice, so that an answer that is already in
 * a socket buffer still counts.
 */
export function countdown(timers: Timers, totalMs: number, sliceMs: number, fire: () => void): Timer {
  let leftMs = totalMs
  let extensions = 0
  let timer: Timer | null = null
  const arm = (): void => {
    const slice = Math.min(leftMs, sliceMs)
    const dueAtMs = timers.now() + slice
    timer = timers.after(slice, () => {
      const lateMs = timers.now() - dueAtMs
      leftMs -= slice
      if (leftMs > 0) return arm()
      if (lateMs <= LATE_MS || extensions === EXTENSIONS_MAX) return fire()
      extensions += 1
      leftMs = Math.min(lateMs, sliceMs)
      arm()
    })
  }
  arm()
  return { cancel: () => timer?.cancel() }
}
