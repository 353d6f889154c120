import { Refusal } from './refusal.ts'

const HOUR_MS = 3_600_000
const WEEK_MS = 7 * 24 * HOUR_MS

/** Let's Encrypt's limits: so many at once, and all of them again after the period. */
export const LETS_ENCRYPT_LIMITS = {
  accountsPerAddress: { count: 10, periodMs: 3 * HOUR_MS },
  ordersPerAccount: { count: 300, periodMs: 3 * HOUR_MS },
  certificatesPerDomain: { count: 50, periodMs: WEEK_MS },
  certificatesPerSetOfNames: { count: 5, periodMs: WEEK_MS },
  failuresPerName: { count: 5, periodMs: HOUR_MS },
}

export type LimitTable = typeof LETS_ENCRYPT_LIMITS
/** A limit, and whose bucket of it. */
export type Bucket = readonly [limit: keyof LimitTable, key: string]

/** Buckets that refill evenly. */
export class Limits {
  readonly #table: LimitTable
  readonly #wall: () => number
  /** When each is full again. */
  readonly #fullAt = new Map<string, number>()

  constructor(table: Partial<LimitTable>, wall: () => number) {
    this.#table = { ...LETS_ENCRYPT_LIMITS, ...table }
    this.#wall = wall
  }

  /** @throws Refusal with the longest wait, if one of the buckets is empty */
  check(buckets: readonly Bucket[]): void {
    const waits = buckets.map(
      (bucket) => this.#afterSpending(bucket) - this.#table[bucket[0]].periodMs - this.#wall(),
    )
    const waitMs = Math.max(...waits)
    if (waitMs <= 0) return
    const detail = `too many: ${buckets[waits.indexOf(waitMs)]?.join(' of ')}`
    throw new Refusal(429, 'rateLimited', detail, Math.ceil(waitMs / 1000))
  }

  spend(buckets: readonly Bucket[]): void {
    for (const bucket of buckets) this.#fullAt.set(bucket.join(), this.#afterSpending(bucket))
  }

  #afterSpending(bucket: Bucket): number {
    const { count, periodMs } = this.#table[bucket[0]]
    return Math.max(this.#fullAt.get(bucket.join()) ?? 0, this.#wall()) + Math.floor(periodMs / count)
  }
}
