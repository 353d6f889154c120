import { BACKOFF_MS_MAX } from './steady-polls.ts'

const ADDRESSES_MAX = 16

/** Why the polls of a Traefik are answered with 4xx. */
export interface Refusal {
  readonly address: string
  /** The Traefik runs on this host. */
  readonly isLocal: boolean
  readonly status: number
  readonly cause: 'no-token' | 'unknown-token' | 'weak-token' | 'host-name' | 'other'
  /** What the answer said. */
  readonly text: string
}

/** The Traefiks that are being refused. A Traefik tries again within a second, so one refusal alone is somebody's trial. */
export class Refusals {
  readonly #now: () => number
  readonly #last = new Map<string, { refusal: Refusal; at: number; isCertain: boolean }>()

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  /** @param hadDocument it has polled successfully before, so it is no trial */
  add(refusal: Refusal, hadDocument: boolean): void {
    const at = this.#now()
    const before = this.#last.get(refusal.address)
    const isCertain = hadDocument || (before !== undefined && at - before.at < BACKOFF_MS_MAX)
    this.#last.delete(refusal.address)
    this.#last.set(refusal.address, { refusal, at, isCertain })
    for (const oldest of this.#last.keys()) if (this.#last.size > ADDRESSES_MAX) this.#last.delete(oldest)
  }

  /** A Traefik at this address has begun to get documents. */
  end(address: string): void {
    this.#last.delete(address)
  }

  list(): readonly Refusal[] {
    const now = this.#now()
    return [...this.#last.values()]
      .filter(({ at, isCertain }) => isCertain && now - at < BACKOFF_MS_MAX)
      .map(({ refusal }) => refusal)
  }
}
