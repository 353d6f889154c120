import { setTimeout as delay } from 'node:timers/promises'

export type RequestKind = 'read' | 'write'

/**
 * - `rate-limit`: 429, and `error`: 503. DNS has SERVFAIL for both. The request has no effect.
 * - `lose-answer`: the request takes effect, then the connection is cut.
 * - `break-off`: the request takes effect, and only a part of the answer comes.
 * - `delayMs`: the request takes effect that much later, even if its sender has gone.
 */
export type Fault = 'rate-limit' | 'error' | 'lose-answer' | 'break-off' | { readonly delayMs: number }

/** A request that is kept on its way. */
interface Held {
  readonly arrived: Promise<void>
  /** Lets it go on, even if its sender has gone. Resolves when the server has dealt with it. */
  release(): Promise<void>
}

type Serve = (fault: Extract<Fault, string> | null) => Promise<void>

/** The switches of a test server. */
export class Faults {
  /** How many requests have arrived. */
  readonly requests: Record<RequestKind, number> = { read: 0, write: 0 }
  #next: Record<RequestKind, (Fault | null | ((serve: Serve) => Promise<void>))[]> = { read: [], write: [] }
  #always: Partial<Record<RequestKind, Fault>> = {}

  /** Each fault hits one of the next requests; null lets one pass. */
  next(kind: RequestKind, ...faults: (Fault | null)[]): void {
    this.#next[kind].push(...faults)
  }

  always(kind: RequestKind, fault: Fault): void {
    this.#always[kind] = fault
  }

  /** Holds the next request. */
  hold(kind: RequestKind): Held {
    const arrived = Promise.withResolvers<void>()
    const released = Promise.withResolvers<void>()
    let served: Promise<void> = Promise.resolve()
    this.#next[kind].push((serve) => {
      served = released.promise.then(() => serve(null))
      arrived.resolve()
      return served
    })
    return {
      arrived: arrived.promise,
      release: () => {
        released.resolve()
        return served
      },
    }
  }

  clear(): void {
    this.#next = { read: [], write: [] }
    this.#always = {}
  }

  /** A server passes each request through here. */
  async pass(kind: RequestKind, serve: Serve): Promise<void> {
    this.requests[kind]++
    const fault = this.#next[kind].shift() ?? this.#always[kind] ?? null
    if (typeof fault === 'function') return fault(serve)
    if (fault === null || typeof fault === 'string') return serve(fault)
    await delay(fault.delayMs, undefined, { ref: false })
    return serve(null)
  }
}
