/** A container of a service that runs once in the cluster. */
export interface RunOnceCandidate {
  readonly id: string
  readonly name: string
  /** `up`: it is running, paused or about to run. `down`: it can be started. `gone`: neither. */
  readonly state: 'up' | 'down' | 'gone'
  /** Why the running container should run elsewhere; null if nothing is wrong with it. */
  readonly sick: string | null
}

/** Everything on which a host's decision about one service depends. */
export interface RunOnceSituation {
  /** The containers of this host, in the order in which they are tried. */
  readonly candidates: readonly RunOnceCandidate[]
  /** The engine is connected. */
  readonly engineUp: boolean
  /** This host may act as the holder of the lease now. */
  readonly holds: boolean
  /** The guard knows the containers, or this host can have none. */
  readonly mayStart: boolean
  /** Name of the node that holds the lease, as far as is known. */
  readonly holder: string | null
  /** The agent has just started and does not know yet whether it holds the lease. */
  readonly isNew: boolean
  /** This host may run it: it is not drained, nor cordoned while another host could run it. */
  readonly mayKeep: boolean
  /** Another host could run it. */
  readonly othersCan: boolean
  /** The agent is stopping, and hands its copies over. */
  readonly leaving: boolean
  /**
   * Why the copy could not be started, or had to be stopped, since this host holds the lease; null if nothing failed. If a
   * candidate is up all the same, it must be stopped.
   */
  readonly failure: string | null
  /** A copy has run here since this host holds the lease. */
  readonly hasRun: boolean
  /** How long no copy has run here; milliseconds. */
  readonly downForMs: number
  /** How much longer this host stands back because its copy failed; milliseconds. */
  readonly restsForMs: number
}

/** The next step. Only one is taken at a time. */
export type RunOnceStep =
  | { readonly kind: 'none' }
  | { readonly kind: 'start'; readonly id: string }
  /**
   * `fenced`: this host does not hold the lease, so time is limited. `failed`: the copy has a fault and should run
   * elsewhere.
   */
  | { readonly kind: 'stop'; readonly id: string; readonly fenced: boolean; readonly failed: boolean }
  /** `failed`: this host stands back for a while. */
  | { readonly kind: 'release'; readonly failed: boolean }

/** What a host does in a situation. */
export interface RunOnceDecision {
  readonly step: RunOnceStep
  /** Whether this host announces that it could run the service. */
  readonly claims: boolean
  /** The state of the service here and the reason for it, in words. */
  readonly note: string
  /** When to decide again if nothing changes, in milliseconds; null = only after a change. */
  readonly againInMs: number | null
}

/** A container that is replaced or started again within this time has not failed. */
export const DOWN_MS = 5_000

/**
 * Decides what a host does about one service that runs once in the cluster. Pure. Only the holder of the lease starts its
 * copy. It gives the lease back only when no copy runs here. A copy that runs here without the lease is stopped.
 */
export function decideRunOnce(situation: RunOnceSituation): RunOnceDecision {
  const { candidates, engineUp, holds, holder, leaving, restsForMs } = situation
  const up = candidates.filter(({ state }) => state === 'up')
  const canRun = candidates.some(({ state }) => state !== 'gone')
  if (!engineUp) {
    const note = holds ? 'the engine is away: the lease is kept' : 'the engine is away'
    return decision({ kind: 'none' }, holds, note)
  }
  if (holds) return held(situation, up)
  const claims = canRun && !leaving && restsForMs <= 0
  const [first] = up
  if (first !== undefined) {
    if (situation.isNew) return decision({ kind: 'none' }, claims, 'it is not known yet who may run it')
    const why = leaving
      ? 'the agent ends'
      : holder === null
        ? 'nobody is known to hold the lease'
        : `${holder} holds the lease`
    return decision({ kind: 'stop', id: first.id, fenced: true, failed: false }, claims, `stopped, as ${why}`)
  }
  if (restsForMs > 0 && canRun) {
    const note = 'it failed here: left to other hosts for a while'
    return decision({ kind: 'none' }, false, note, restsForMs)
  }
  const note = holder === null ? 'stands by: nobody holds the lease' : `stands by: ${holder} holds the lease`
  return decision({ kind: 'none' }, claims, note)
}

function held(situation: RunOnceSituation, up: readonly RunOnceCandidate[]): RunOnceDecision {
  const { candidates, mayKeep, othersCan, leaving, failure, hasRun, downForMs } = situation
  const [first, second] = up
  const stop = ({ id }: RunOnceCandidate, note: string, failed = false) =>
    decision({ kind: 'stop', id, fenced: false, failed }, !leaving, note)
  const release = (failed: boolean, note: string) =>
    decision({ kind: 'release', failed }, !failed && !leaving, note)
  if (leaving || !mayKeep) {
    const why = leaving ? 'the agent ends' : 'this node is cordoned or drained'
    return first === undefined ? release(false, `given up, as ${why}`) : stop(first, `stopped, as ${why}`)
  }
  if (second !== undefined) return stop(second, 'stopped, as another container of this host runs')
  if (first !== undefined) {
    // The start may still happen, so the copy is stopped before another host gets its turn.
    if (failure !== null) return stop(first, failure, true)
    const { sick } = first
    if (sick === null) return decision({ kind: 'none' }, true, 'this node holds the lease')
    if (!othersCan) return decision({ kind: 'none' }, true, `${sick}; no other host could run it`)
    return stop(first, `stopped, as ${sick}`, true)
  }
  if (failure !== null) return release(true, failure)
  if (hasRun) {
    const leftMs = DOWN_MS - downForMs
    if (leftMs > 0) return decision({ kind: 'none' }, true, 'it has ended, and may come back', leftMs)
    return release(true, 'it has ended')
  }
  const next = candidates.find(({ state }) => state === 'down')
  if (next === undefined) return release(false, 'there is no container that could be started')
  if (!situation.mayStart) return decision({ kind: 'none' }, true, 'it waits for the guard')
  return decision({ kind: 'start', id: next.id }, true, 'started, as this node holds the lease')
}

function decision(
  step: RunOnceStep,
  claims: boolean,
  note: string,
  againInMs: number | null = null,
): RunOnceDecision {
  return { step, claims, note, againInMs }
}
