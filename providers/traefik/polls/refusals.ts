import { BACKOFF_MS_MAX } from './steady-polls.ts'

const ADDRESSES_MAX = 16
const SERVED_MAX = 256

/** Why the polls of a Traefik are answered with 4xx. */
export interface PollRefusal {
  readonly address: string
  /** The Traefik runs on this host. */
  readonly isLocal: boolean
  readonly status: number
  readonly cause: 'no-token' | 'unknown-token' | 'weak-token' | 'host-name' | 'keys' | 'other'
  /** What the answer said. */
  readonly text: string
}

/** `isStranger`: it is on another host and has never got a document here. Anybody who reaches the agent can be that. */
export type ListedRefusal = PollRefusal & { readonly isStranger: boolean }

/** The Traefiks that are being refused. A Traefik tries again within a second, so one refusal alone is somebody's trial. */
export class PollRefusals {
  readonly #now: () => number
  readonly #last = new Map<string, { refusal: ListedRefusal; at: number; isCertain: boolean }>()
  /** The addresses that have got a document, the latest last. */
  readonly #served = new Set<string>()

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  /** @param hadDocument it has polled successfully before, so it is no trial */
  add(refusal: PollRefusal, hadDocument: boolean): void {
    const at = this.#now()
    const before = this.#last.get(refusal.address)
    const isCertain = hadDocument || (before !== undefined && at - before.at < BACKOFF_MS_MAX)
    this.#last.delete(refusal.address)
    const isStranger = !refusal.isLocal && !this.#served.has(refusal.address)
    this.#last.set(refusal.address, { refusal: { ...refusal, isStranger }, at, isCertain })
    if (this.#last.size <= ADDRESSES_MAX) return
    const all = [...this.#last.values()]
    const dropped = all.find((each) => each.refusal.isStranger || at - each.at >= BACKOFF_MS_MAX) ?? all[0]
    this.#last.delete(dropped?.refusal.address ?? '')
  }

  /** A Traefik at this address has begun to get documents. */
  end(address: string): void {
    this.#last.delete(address)
    this.#served.delete(address)
    this.#served.add(address)
    for (const oldest of this.#served) if (this.#served.size > SERVED_MAX) this.#served.delete(oldest)
  }

  list(): readonly ListedRefusal[] {
    const now = this.#now()
    return [...this.#last.values()]
      .filter(({ at, isCertain }) => isCertain && now - at < BACKOFF_MS_MAX)
      .map(({ refusal }) => refusal)
  }
}
