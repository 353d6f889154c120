/** V8 rejects all code caches once a flag is set, so that waits until the program has loaded its modules. */
const LOADED_MS = 3000
/** V8 frees the garbage of the start after half a minute of rest. */
const TRIM_MS = 45_000
/** The pause of a trim grows with the process, and in a large one a few megabytes do not matter. */
const TRIMMED_BYTES_MAX = 256 * 2 ** 20

/** Makes a process that runs for long hold less memory. It keeps none from ending. */
export function holdLessMemory(): void {
  // On a host with much memory V8 lets the heap grow to four times what lives before it collects.
  const growLess = () => process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=50')
  setTimeout(growLess, LOADED_MS).unref()
  let trim: (() => void) | undefined
  setInterval(() => {
    try {
      if (process.memoryUsage.rss() > TRIMMED_BYTES_MAX) return
      trim ??= trimmer()
      trim()
    } catch {
      // Another C library, or no file descriptor left. The memory stays with the allocator.
    }
  }, TRIM_MS).unref()
}

/** glibc keeps what V8's compilers and collector have freed, in an arena for each thread. malloc_trim(3) gives it to the kernel. */
export function trimmer(): () => void {
  const { dlopen } = process.getBuiltinModule('node:ffi')
  const library = dlopen('libc.so.6', { malloc_trim: { arguments: ['u64'], return: 'i32' } })
  return () => void library.functions.malloc_trim(0n)
}
