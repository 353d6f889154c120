/* How the helper's program is called. The engine may start an old container with the program of a newer release, so this stays. */

/** The first argument, which makes the executable the helper for pools. The host's path of the folder of pools follows. */
export const POOLS_ARGUMENT = '__pools'
/** Where the helper's container mounts the folder of pools. */
export const POOLS_PATH = '/helper/pools'
