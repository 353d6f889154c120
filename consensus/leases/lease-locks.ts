import type { ConsensusClient, LeaseInfo, StateView } from '../client.ts'
import { keyToText, LEASE_PREFIX, textToKey } from '../state/keys.ts'
import type { ByteKey } from '../state/types.ts'
import type { LeaseSession } from './lease-session.ts'

/** A lease as the replicated state has it, which does not know who asks. */
export type LeaseRecord = Omit<LeaseInfo, 'heldBySelf'>

/** A lease that nobody holds. */
export function freeLease(name: string): LeaseRecord {
  return { name, holder: null, fencingToken: null, session: null }
}

/**
 * Leases in the replicated state: each is a key below `constellation/lease/`, locked with the session of its holder.
 * The log index of the lock is the fencing token.
 */
export class LeaseLocks {
  readonly #node: string
  readonly #prefix: string
  readonly #client: ConsensusClient
  readonly #session: LeaseSession

  /**
   * `node`: name of this node. `prefix`: what the keys of these leases have in common behind `constellation/lease/`.
   */
  constructor(
    options: { readonly node: string; readonly prefix: string },
    collaborators: { readonly client: ConsensusClient; readonly session: LeaseSession },
  ) {
    this.#node = options.node
    this.#prefix = LEASE_PREFIX + options.prefix
    this.#client = collaborators.client
    this.#session = collaborators.session
  }

  /** Calls `listener` after each change of one of these leases. Returns a function that stops it. */
  watch(listener: () => void): () => void {
    return this.#client.watch({ kind: 'prefix', prefix: textToKey(this.#prefix) }, listener)
  }

  /** The leases that `view` has, free ones included, in the order of their keys. */
  read(view: StateView): LeaseRecord[] {
    return view.kvList(textToKey(this.#prefix)).map(({ key, session: id, modifyIndex }) => {
      const name = keyToText(key).slice(this.#prefix.length)
      const session = id === null ? undefined : view.session(id)
      if (session === undefined) return freeLease(name)
      return { name, holder: session.node, fencingToken: modifyIndex, session: session.id }
    })
  }

  /**
   * Locks a lease with this node's session if it is free, and returns whether it did.
   * @throws ConsensusError
   */
  async acquire(name: string, signal: AbortSignal): Promise<boolean> {
    const session = this.#session.id
    if (session === null) return false
    const value = new TextEncoder().encode(this.#node)
    const command = { type: 'kv.acquire', key: this.#key(name), value, flags: 0n, session } as const
    return (await this.#client.propose(command, this.#session.callOptions(signal))).ok
  }

  /**
   * Returns the milliseconds until the lock delay of a lease ends. Only a log entry moves the time of the state, so call it right after
   * a refused `acquire`.
   * @throws ConsensusError
   */
  async delayLeftMs(name: string, signal: AbortSignal): Promise<number> {
    const { view } = await this.#client.read('default', this.#session.callOptions(signal))
    return view.lockDelayLeftMs(this.#key(name))
  }

  /**
   * Frees a lease if this node's session holds it, and deletes its key.
   * @throws ConsensusError
   */
  async release(name: string, signal: AbortSignal): Promise<void> {
    const session = this.#session.id
    if (session === null) return
    const key = this.#key(name)
    const operations = [{ verb: 'check-session', key, session } as const, { verb: 'delete', key } as const]
    await this.#client.propose({ type: 'kv.txn', operations }, this.#session.callOptions(signal))
  }

  /**
   * Passes leases from one session of this node to another, all or none, with no moment in which they are free. Their fencing tokens
   * grow. False if `from` does not hold them all.
   * @throws ConsensusError
   */
  async pass(names: readonly string[], from: string, to: string, signal: AbortSignal): Promise<boolean> {
    const value = new TextEncoder().encode(this.#node)
    const operations = names.flatMap((name) => {
      const key = this.#key(name)
      return [
        { verb: 'unlock', key, value, flags: 0n, session: from } as const,
        { verb: 'lock', key, value, flags: 0n, session: to } as const,
      ]
    })
    return (await this.#client.propose({ type: 'kv.txn', operations }, this.#session.callOptions(signal))).ok
  }

  #key(name: string): ByteKey {
    return textToKey(this.#prefix + name)
  }
}
