import { LEASE_PREFIX, type StateView, textToKey, type WatchSelector } from '../../consensus/client.ts'
import { PROJECT_LEASES } from './lease-names.ts'

/** Lets containers run on only one host at a time. Each name is a lease, and the guard kills what runs without it. */
export interface Fence {
  /** Sets the names that this host wants to run. It keeps a lease that it holds until `release`. */
  claim(names: ReadonlySet<string>): void
  /** Says whether a claim is about to come, so that the guard is at work by then. */
  expectClaim(isExpected: boolean): void
  /**
   * `may-run`: this host holds the lease, and the guard knows that. Ask before each start. `must-stop`: stop what runs, within
   * `graceSeconds`. `unknown`: the agent has just started or stood still, is about to restart or is replacing the guard, so start nothing and
   * stop nothing.
   */
  standing(name: string): 'may-run' | 'must-stop' | 'unknown'
  /** Why this host may not run it, in words, such as `n2 holds the lease`. */
  note(name: string): string
  /** No lease can be taken yet because the guard is starting, and nothing but time has stood in its way. */
  readonly isGuardStarting: boolean
  /** The time between the stop signal and the kill for a container that has lost its lease. */
  readonly graceSeconds: number
  /** The labels by which the guard finds the containers of a name. With `isOptional` they may also run while the name is not claimed. */
  labels(name: string, isOptional?: boolean): Readonly<Record<string, string>>
  /**
   * Gives the lease back. None of its containers may run or be about to start. Call it after each `must-stop` too; it does nothing
   * if this host does not hold the lease.
   */
  release(name: string): void
  /**
   * Has the guard kill the containers of a name now, even if the engine hangs. During the surrender the standing is `must-stop`, the
   * name is not claimed, and only the surrender can release the lease.
   */
  surrender(name: string): Surrender
  /** Calls `listener` when `standing` may have changed. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void
}

/** A lease that its holder gives up although it could renew it. */
export interface Surrender {
  /** Gives the lease back. The caller must have seen that its containers have no process left. */
  release(): void
  /** Lets this host claim and use the lease again. */
  end(): void
}

/** Fires when `projectLeaseHolder` may have changed. */
export const PROJECT_LEASE_KEYS: WatchSelector = { kind: 'prefix', prefix: LEASE_PREFIX + PROJECT_LEASES }

/**
 * The name of the node that holds the lease of a project; null if none does. An agent that restarts keeps the lease, so its copy is
 * not lost while it is the holder, whatever gossip says.
 */
export function projectLeaseHolder(view: StateView, project: string): string | null {
  const session = view.kvGet(textToKey(LEASE_PREFIX + PROJECT_LEASES + encodeURIComponent(project)))?.session
  return (session && view.session(session)?.node) || null
}
