import { followLoad, isSmall } from './heap.ts'

/** V8 rejects all code caches once a flag is set, so that waits until the program has loaded its modules. */
const LOADED_MS = 3000
/** V8 frees the garbage of the start after half a minute of rest. */
const TRIM_MS = 45_000
/** From glibc's malloc.h. */
const M_MXFAST = 1
const M_ARENA_MAX = -8

/** Makes a process that runs for long hold less memory. It keeps none from ending. Only a daemon takes the time to set up the allocator. */
export function holdLessMemory(isDaemon: boolean): void {
  setTimeout(followLoad, LOADED_MS).unref()
  const malloc = isDaemon ? allocator() : null
  if (malloc === null) return
  // Else each of V8's threads gets an arena, whose free end no trim gives back. It must be set before they first allocate.
  if (process.env.MALLOC_ARENA_MAX === undefined) malloc.useOneArena()
  // Small blocks that were freed would wait in the fast bins, and the next large request would merge all of them in one pause.
  malloc.mergeWhenFreed()
  setInterval(() => {
    if (isSmall()) malloc.trim()
  }, TRIM_MS).unref()
}

/** mallopt(3) and malloc_trim(3) of glibc, which keeps what is freed until it is asked. Null with another C library. */
export function allocator(): Record<'useOneArena' | 'mergeWhenFreed' | 'trim', () => void> | null {
  try {
    const library = process.getBuiltinModule('node:ffi').dlopen('libc.so.6', {
      mallopt: { arguments: ['i32', 'i32'], return: 'i32' },
      malloc_trim: { arguments: ['u64'], return: 'i32' },
    })
    return {
      useOneArena: () => void library.functions.mallopt(M_ARENA_MAX, 1),
      mergeWhenFreed: () => void library.functions.mallopt(M_MXFAST, 0),
      trim: () => void library.functions.malloc_trim(0n),
    }
  } catch {
    return null
  }
}
