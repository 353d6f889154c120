/** How often something may happen: `burst` times at once, and `perSecond` times a second in the long run. */
export interface Rate {
  readonly perSecond: number
  readonly burst: number
}

interface Bucket {
  tokens: number
  at: number
}

const GENERATION_MAX = 10_000

/** A token bucket for each name. It remembers at least the 10,000 names that were used last, and at most twice as many. */
export class Buckets {
  readonly #perMs: number
  readonly #burst: number
  #newer = new Map<string, Bucket>()
  #older = new Map<string, Bucket>()

  constructor({ perSecond, burst }: Rate) {
    this.#perMs = perSecond / 1000
    this.#burst = burst
  }

  /** Answers the milliseconds until the next turn of `name`, and takes that turn if it comes within `patienceMs`. */
  take(name: string, now: number, patienceMs = 0): number {
    const bucket = this.#newer.get(name) ?? this.#renew(name, now)
    bucket.tokens = Math.min(this.#burst, bucket.tokens + (now - bucket.at) * this.#perMs)
    bucket.at = now
    const waitMs = Math.max(0, (1 - bucket.tokens) / this.#perMs)
    if (waitMs <= patienceMs) bucket.tokens--
    return waitMs
  }

  /** Undoes a turn that was taken. */
  giveBack(name: string): void {
    const bucket = this.#newer.get(name)
    if (bucket !== undefined) bucket.tokens++
  }

  #renew(name: string, now: number): Bucket {
    const bucket = this.#older.get(name) ?? { tokens: this.#burst, at: now }
    if (this.#newer.size >= GENERATION_MAX) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    this.#newer.set(name, bucket)
    return bucket
  }
}
