import type { ByteKey, Command } from '../state/types.ts'
import type { Expiry, ExpiryCollaborators } from './expiry.ts'

/** Maximum number of ends proposed in one tick; the others wait for the next one. */
const ENDS_PER_TICK = 256

/** When a key expires, on the monotonic clock, and the index of the write from which that counts. */
interface Deadline {
  readonly at: number
  readonly renewIndex: number
}

/**
 * Deletes keys that were not written again within their time to live. It does so on the leader only, by its monotonic
 * clock, and through the log. The entry that deletes a key names the write from which the time counted, so a newer
 * write that is under way wins.
 */
export class KeyExpiry implements Expiry {
  /** Proposer of the ends: this node since its start. */
  readonly #origin: string
  readonly #with: ExpiryCollaborators
  readonly #deadlines = new Map<ByteKey, Deadline>()
  #sequence = 0

  constructor(origin: string, collaborators: ExpiryCollaborators) {
    this.#origin = origin
    this.#with = collaborators
  }

  /**
   * Gives every key its full time again: this node has become leader, or was paused so that nobody could write
   * anything.
   */
  restart(): void {
    this.#deadlines.clear()
    for (const { key } of this.#with.state().expiringKeys()) this.#arm(key)
  }

  /** This node no longer leads. */
  clear(): void {
    this.#deadlines.clear()
  }

  /** A command was applied. */
  applied(command: Command): void {
    if (command.type === 'kv.set' && command.ttlMs !== undefined) this.#armIfRenewed(command.key)
    if (command.type === 'restore.commit')
      for (const { key } of this.#with.state().expiringKeys()) this.#armIfRenewed(key)
  }

  #armIfRenewed(key: ByteKey): void {
    if (!this.#with.isLeader()) return
    const ttl = this.#with.state().kvGet(key)?.ttl
    // A failed compare-and-set renews nothing: a node that waits for the key to expire must not prolong it by trying.
    if (ttl?.renewIndex !== this.#deadlines.get(key)?.renewIndex) this.#arm(key)
  }

  #arm(key: ByteKey): void {
    const ttl = this.#with.state().kvGet(key)?.ttl
    if (ttl === undefined) return
    this.#deadlines.set(key, { at: this.#with.clock.now() + ttl.ms, renewIndex: ttl.renewIndex })
  }

  endExpired(now: number): void {
    let ends = 0
    for (const [key, { at }] of this.#deadlines) {
      if (at > now) continue
      if (++ends > ENDS_PER_TICK) return
      this.#deadlines.delete(key)
      const ttl = this.#with.state().kvGet(key)?.ttl
      if (ttl !== undefined) this.#end(key, ttl.renewIndex)
    }
  }

  #end(key: ByteKey, renewIndex: number): void {
    const sequence = ++this.#sequence
    const command: Command = { type: 'kv.expire', key, renewIndex }
    this.#with
      .propose({ origin: this.#origin, sequence, acknowledged: sequence, command })
      .catch((error: unknown) => {
        this.#with.log.debug({ err: error }, 'a key whose time is over was not deleted; trying again')
        if (this.#with.isLeader()) this.#arm(key)
      })
  }
}
