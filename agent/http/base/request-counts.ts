import { Counter, type Registry } from 'prom-client'

interface Series {
  readonly method: string
  readonly status: number
  count: number
}

/** Counts answered requests. The metric gets the sums only when it is read, because its labels cost more than a small request. */
export class RequestCounts {
  readonly #routes = new Map<string, Series[]>()

  constructor(metrics: Registry) {
    const routes = this.#routes
    new Counter({
      name: 'constellation_http_requests_total',
      help: 'Answered HTTP requests by route, method and status.',
      labelNames: ['route', 'method', 'status'],
      registers: [metrics],
      collect() {
        for (const [route, all] of routes)
          for (const { method, status, count } of all)
            this.inc({ route, method, status: String(status) }, count)
        routes.clear()
      },
    })
  }

  /** `route`: its pattern, never the path, or every key would make a series of its own. */
  add(route: string, method: string, status: number): void {
    const all = this.#routes.get(route) ?? []
    const series = all.find((each) => each.status === status && each.method === method)
    if (series === undefined) this.#routes.set(route, [...all, { method, status, count: 1 }])
    else series.count++
  }
}
