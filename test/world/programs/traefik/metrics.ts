import type { StaticConfig } from './configuration.ts'
import type { Handler } from './exchange.ts'

/** What is counted: the requests of a router to its service, or those of a service to its servers. */
interface Subject {
  readonly router?: string
  readonly service: string
}

interface Series {
  readonly subject: Subject
  /** For each bound, how many requests took at most that long. */
  readonly counts: number[]
}

/** The metrics of routers and services, in the format of Prometheus. */
export class Metrics {
  readonly #startedMs = Date.now()
  readonly #bounds: readonly number[]
  readonly #countsRouters: boolean
  /** By their labels. */
  readonly #series = new Map<string, Series>()

  constructor({ metrics }: StaticConfig) {
    const { buckets = [0.1, 0.3, 1.2, 5], addRoutersLabels = false } = metrics?.prometheus ?? {}
    this.#bounds = [...buckets, Infinity]
    this.#countsRouters = addRoutersLabels
  }

  /** Returns a handler that counts what this one answers. */
  counting(subject: Subject, handler: Handler): Handler {
    if (subject.router !== undefined && !this.#countsRouters) return handler
    return async (request) => {
      const beganMs = performance.now()
      const response = await handler(request)
      const seconds = (performance.now() - beganMs) / 1000
      const labels = Object.entries({
        code: response.status,
        method: request.method,
        protocol: 'http',
        ...subject,
      })
      const { counts } = this.#series.getOrInsertComputed(
        labels.map(([name, value]) => `${name}="${value}"`).join(),
        () => ({ subject, counts: this.#bounds.map(() => 0) }),
      )
      for (const [at, bound] of this.#bounds.entries()) if (seconds <= bound) counts[at]++
      return response
    }
  }

  /** Returns the page. It shows the series of a router or service that is gone for the last time. */
  scrape(exists: (subject: Subject) => boolean): string {
    const lines = [`process_start_time_seconds ${this.#startedMs / 1000}`, 'traefik_config_reloads_total 1']
    for (const [labels, { subject, counts }] of this.#series) {
      const prefix = `traefik_${subject.router === undefined ? 'service' : 'router'}`
      for (const [at, bound] of this.#bounds.entries()) {
        const le = bound === Infinity ? '+Inf' : bound
        lines.push(`${prefix}_request_duration_seconds_bucket{${labels},le="${le}"} ${counts[at]}`)
      }
      lines.push(`${prefix}_requests_total{${labels}} ${counts.at(-1)}`)
      if (!exists(subject)) this.#series.delete(labels)
    }
    return `${lines.join('\n')}\n`
  }
}
