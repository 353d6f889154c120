/** For how long a host may be taken out. Traefik needs some seconds to notice. */
export const DURATION_S = { min: 10, default: 60, max: 3600 } as const
/** How often the command asks for the state of its drill. */
export const POLL_MS = 500
/** A drill ends when nobody has asked for its state for this long. */
export const SILENCE_MS = 15_000
/** The leader lifts the drain when it was not renewed for this long. */
export const DRAIN_TTL_MS = 15_000
