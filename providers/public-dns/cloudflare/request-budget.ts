import { Buckets } from '../../../runtime/buckets.ts'

/** At most 700 requests in five minutes. Cloudflare allows 1,200, which the dashboard and other programs of the user share. */
export class RequestBudget {
  readonly #buckets = new Buckets({ perSecond: 2, burst: 100 })

  /** Books one request, and answers how many milliseconds it has to wait. */
  book(nowMs: number): number {
    return this.#buckets.take('requests', nowMs, Number.POSITIVE_INFINITY)
  }
}
