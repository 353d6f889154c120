/* The flags of V8 that make a resting process small. docs/internals/adr/0057-a-resting-process-keeps-a-small-heap.md has the reasons. */

/** Each flag for a process at rest, beside V8's default, which a busy process gets back. */
const HEAP_FLAGS = [
  // A full collection then compacts the heap and gives its free pages back.
  { resting: '--optimize-for-size', busy: '--no-optimize-for-size' },
  // It begins when garbage has taken this percentage of the room that V8 would allow.
  { resting: '--incremental-marking-soft-trigger=20', busy: '--incremental-marking-soft-trigger=0' },
  // It moves no more than an ordinary collection does, which bounds its pause.
  {
    resting: '--compaction-max-evacuated-bytes-mb-for-reduce-memory=4',
    busy: '--compaction-max-evacuated-bytes-mb-for-reduce-memory=12',
  },
  // It drops the bytecode of functions that have not run for this many collections.
  { resting: '--bytecode-old-age=2', busy: '--bytecode-old-age=6' },
  // The young generation would otherwise grow back, however slowly the process allocates.
  { resting: '--semi-space-growth-factor=1', busy: '--semi-space-growth-factor=2' },
] as const

/** A process rests while its event loop works for less than this share of the time. */
const RESTING_SHARE = 0.1
/** It is busy once it has worked this much more than that share, and until it has made up for it. */
const BUSY_MS = 150
/** This bound lets a process rest half a minute after any load. Sooner, it would have to grow again for each burst of requests. */
const EXCESS_MS_MAX = 3000
/** The longest time between two looks at a busy process. */
const LOOK_MS = 2000
/** The pauses of collections and trims grow with the process, and in a large one a few megabytes do not matter. */
const SMALL_BYTES_MAX = 160 * 2 ** 20

const v8 = () => process.getBuiltinModule('node:v8')

/** Tells whether the heap and the buffers of this process are small enough to be tidied without a long pause. */
export function isSmall(): boolean {
  const heap = v8().getHeapStatistics()
  return heap.total_heap_size + heap.external_memory <= SMALL_BYTES_MAX
}

/** Returns a function that takes the milliseconds of work and of waiting since its last call, and tells whether the process is busy. */
export function loadMeter(): (activeMs: number, idleMs: number) => boolean {
  let excessMs = 0
  let isBusy = false
  return (activeMs, idleMs) => {
    excessMs = Math.min(EXCESS_MS_MAX, Math.max(0, excessMs + activeMs - RESTING_SHARE * (activeMs + idleMs)))
    isBusy = excessMs > (isBusy ? 0 : BUSY_MS)
    return isBusy
  }
}

/** Sets `HEAP_FLAGS` by the load from now on. It looks after each collection, so it notices load early and wakes no idle process. */
export function followLoad(): void {
  const isBusy = loadMeter()
  let last = performance.eventLoopUtilization()
  let mode: 'resting' | 'busy' = 'busy'
  // On a host with much memory V8 lets the heap grow to four times what lives before it collects.
  v8().setFlagsFromString('--heap-growing-percent=50')
  const look = (): void => {
    const now = performance.eventLoopUtilization()
    const next = isBusy(now.active - last.active, now.idle - last.idle) || !isSmall() ? 'busy' : 'resting'
    if (next !== mode) v8().setFlagsFromString(HEAP_FLAGS.map((flag) => flag[next]).join(' '))
    // When a load ends, the young generation is large, and the next collection may be minutes away.
    if (next === 'busy') timer.refresh()
    last = now
    mode = next
  }
  const timer = setTimeout(look, LOOK_MS).unref()
  new PerformanceObserver(look).observe({ type: 'gc' })
}

/**
 * Runs `load`, and leaves V8's baseline compiler off afterwards. V8 never frees the code of that compiler, nor the bytecode behind it.
 * It is on meanwhile, because V8 accepts a code cache only under the flags with which the cache was made.
 */
export function withoutBaselineAfter<T>(load: () => T): T {
  v8().setFlagsFromString('--sparkplug')
  try {
    return load()
  } finally {
    v8().setFlagsFromString('--no-sparkplug')
  }
}
