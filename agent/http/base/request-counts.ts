import type { Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'

interface Series {
  readonly method: string
  readonly status: number
  count: number
}

/** Counts answered requests. The metric gets the sums only when it is read, because its labels cost more than a small request. */
export class RequestCounts {
  readonly #routes = new Map<string, Series[]>()

  constructor(metrics: Registry) {
    new MetricGroup(metrics, 'constellation_http_').readCounters(
      'requests_total',
      'Answered HTTP requests by route, method and status.',
      ['route', 'method', 'status'],
      () =>
        [...this.#routes].flatMap(([route, all]) =>
          all.map(({ method, status, count }) => [route, method, String(status), count] as const),
        ),
    )
  }

  /** `route`: its pattern, never the path, or every key would make a series of its own. */
  add(route: string, method: string, status: number): void {
    const all = this.#routes.get(route) ?? []
    const series = all.find((each) => each.status === status && each.method === method)
    if (series === undefined) this.#routes.set(route, [...all, { method, status, count: 1 }])
    else series.count++
  }
}
