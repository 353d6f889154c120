import { once } from 'node:events'
import type { Logger } from 'pino'
import { Loop } from '../../runtime/loop.ts'
import { LEASE_PREFIX, textToKey } from '../state/keys.ts'
import type { KvOperation } from '../state/types.ts'

/** A lease as this node's state has it. */
export interface LeaseInfo {
  readonly name: string
  /** Name of the node that holds it; null while nobody does. */
  readonly holder: string | null
  /** Log index of the acquisition, which is larger for each later holder; null while nobody holds it. */
  readonly fencingToken: number | null
  /** Id of the session that holds it. */
  readonly session: string | null
  /** This node holds it and may act on it now. */
  readonly heldBySelf: boolean
}

/** The leases as this node knows them. */
export interface Leases {
  list(): readonly LeaseInfo[]
  /** Calls `listener` when a holder or `heldBySelf` changes. Returns a function that stops it. */
  onChange(listener: () => void): () => void
}

/** One acquisition of a lease by this node. */
export interface HeldLease {
  /** Larger for each later holder. An outside system that stores it can refuse a former holder. */
  readonly fencingToken: number
  /** At any position in a `kv.txn`, this operation makes the whole transaction fail once the lease has passed on. */
  readonly guard: KvOperation
  /** Whether this node may still act under this token. Ask right before each effect: a paused process hears of nothing. */
  holds(): boolean
}

interface WhileHeldOptions {
  /** Hears of a task that threw. */
  readonly log: Pick<Logger, 'warn'>
  /** Pause before a task that threw starts again. Default 5,000. */
  readonly retryMs?: number
  /**
   * Keeps the task through late renewals, as during an election, until this node learns that the lease has passed on. Only
   * `holds()` is false meanwhile. For a task that would lose something by a restart. Default false.
   */
  readonly survivesLapse?: boolean
}

/** The lease, if this node may act on it now. */
export function heldLease(leases: Pick<Leases, 'list'>, name: string): HeldLease | null {
  const own = () => leases.list().find((lease) => lease.name === name && lease.heldBySelf)
  const { fencingToken = null, session = null } = own() ?? {}
  if (fencingToken === null || session === null) return null
  return {
    fencingToken,
    guard: { verb: 'check-session', key: textToKey(LEASE_PREFIX + name), session },
    holds: () => own()?.fencingToken === fencingToken,
  }
}

/**
 * Starts `task` each time this node comes to hold the lease. Its signal aborts when the node gives the lease back, loses it or
 * cannot renew it in time. The next task starts only after the last one has settled. One that returns early is not repeated while
 * the node keeps the lease; what one throws after the abort is ignored.
 * @returns a part that does so from `start` on; `stop` aborts the task and waits for it
 */
export function whileHeld(
  leases: Leases,
  name: string,
  task: (lease: HeldLease, signal: AbortSignal) => Promise<void>,
  { log, retryMs = 5000, survivesLapse = false }: WhileHeldOptions,
): { start(): Promise<void>; stop(): Promise<void> } {
  const step = async (stopped: AbortSignal): Promise<number> => {
    const lease = heldLease(leases, name)
    if (lease === null) return Number.POSITIVE_INFINITY
    const ended = new AbortController()
    const signal = AbortSignal.any([stopped, ended.signal])
    const isListed = () =>
      leases.list().some((each) => each.name === name && each.fencingToken === lease.fencingToken)
    const unwatch = leases.onChange(() => {
      if (!(survivesLapse ? isListed() : lease.holds())) ended.abort()
    })
    try {
      await task({ ...lease, holds: () => !signal.aborted && lease.holds() }, signal)
      if (!signal.aborted) await once(signal, 'abort')
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      unwatch()
      ended.abort()
    }
    return 0
  }
  const loop = new Loop(
    { retryMs },
    {
      step,
      watch: (wake) => [leases.onChange(wake)],
      failed: (error) => log.warn({ err: error, lease: name }, 'the work under a lease failed; trying again'),
    },
  )
  return { start: async () => loop.start(), stop: () => loop.stop() }
}
