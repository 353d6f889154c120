/* How the agent calls the guard's program. The engine may start an old container with the program of a newer release, so this stays. */

/** The first argument, which makes the executable a guard. The name of the container follows, and perhaps `WITH_RUN_ONCE`. */
export const GUARD_ARGUMENT = '__guard'
export const WITH_RUN_ONCE = 'run-once'
/** Where the guard's container has the shared folder, the socket of the engine and the host's control groups. */
export const INSIDE = {
  folder: '/guard/state',
  socket: '/guard/engine.sock',
  groups: '/guard/cgroup',
} as const
