import { MANAGED_CONTAINER } from '../../../../providers/docker/engine/traefik-container.ts'
import type { FigureHistory } from '../../../../providers/projects/figures/history.ts'
import { type ProjectRouter, RequestMeter } from '../../../../providers/projects/figures/requests.ts'
import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import { summaryOf } from '../../../../providers/projects/schedule/summary.ts'
import { readTraefikMetrics } from '../../../../providers/traefik/metrics.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import type { Host } from '../../../contract/host.ts'
import type { Finding } from '../../../findings/finding.ts'
import { METRICS_URL } from '../../traefik/setup/static-config.ts'
import type { ProjectsOptions } from '../settings.ts'
import type { SamplerCollaborators } from './collaborators.ts'
import { projectRouters } from './routers.ts'
import { failingRoute } from './rules.ts'

const MANAGED_REMEDY = 'run `sudo constellation traefik update` there, one host at a time'
const OWN_REMEDY =
  'give Traefik `metrics.prometheus.addRoutersLabels: true`, and set projects.traefik_metrics to the URL of its metrics'
/** The states in which a project should answer requests. In any other it was stopped, or another finding says why it does not answer. */
const SERVING = ['running', 'deploying', 'waiting']
/** How long after an error Traefik's counters may first be read with it. */
const COUNTED_LATE_MS = 20_000

/** Samples the requests that the Traefik of this host has passed to projects. */
export class RouteFigures {
  readonly meter = new RequestMeter()
  /** Whether the last reading of Traefik's metrics has succeeded. */
  isCounting = false
  readonly #host: Host<ProjectsOptions>
  readonly #clusterOf: SamplerCollaborators['clusterOf']
  readonly #history: FigureHistory
  #routers: ReadonlyMap<string, ProjectRouter> = new Map()
  #problem: string | null = null

  constructor(
    host: Host<ProjectsOptions>,
    clusterOf: SamplerCollaborators['clusterOf'],
    history: FigureHistory,
  ) {
    this.#host = host
    this.#clusterOf = clusterOf
    this.#history = history
  }

  async sample(signal: AbortSignal): Promise<void> {
    const { clock, readiness } = this.#host
    // Traefik's counters are not read until the agent knows all routers: requests that it cannot assign to a project would be lost.
    if (!readiness.complete) return
    const url = metricsUrlOf(this.#host)
    try {
      if (url !== null) {
        const metrics = await readTraefikMetrics(url, signal)
        if (metrics.routers.length === 0 && metrics.services.size > 0)
          throw new Error('it has no metrics of routers')
        this.#routers = await projectRouters(this.#host, this.#routers)
        this.meter.take(metrics, this.#routers, this.#history, clock.wall())
        this.#forgetExplained()
      }
      this.#problem = null
    } catch (error) {
      this.#problem = `${url}: ${messageOf(error)}`
    }
    this.isCounting = url !== null && this.#problem === null
  }

  notes(): readonly string[] {
    return this.#problem === null
      ? []
      : [`requests are not counted (${this.#problem}); ${metricsRemedy(this.#host)}`]
  }

  findings(): readonly Finding[] {
    const { node, clock } = this.#host
    this.#forgetExplained()
    return [...this.#routers].flatMap(([name, router]) =>
      failingRoute(node, router, this.meter.recent.get(name) ?? [], clock.wall()),
    )
  }

  /** Forgets the 5xx errors of routes whose project is known to be down or has just had a failed update, since other findings report those. */
  #forgetExplained(): void {
    const failing = [...this.meter.recent].filter(([, samples]) => samples.some(({ errors }) => errors > 0))
    if (failing.length === 0) return
    const cluster = this.#clusterOf()
    for (const [name, samples] of failing) {
      const groups = groupsOf(this.#routers.get(name)?.project ?? '', cluster.projects)
      const firstMs = samples.find(({ errors }) => errors > 0)?.atMs ?? 0
      const hasFailedUpdate = groups
        .flatMap(({ outcomes }) => outcomes)
        .some(
          ({ of, result, atMs }) =>
            typeof of === 'number' &&
            result === 'failed' &&
            firstMs < atMs + COUNTED_LATE_MS &&
            atMs <= cluster.nowMs,
        )
      const isDown = groups.some((each) => !SERVING.includes(summaryOf(each, cluster).state))
      if (groups.length === 0 || isDown || hasFailedUpdate) this.meter.recent.delete(name)
    }
  }
}

/** Returns where the Traefik of this host should serve its metrics; null if the host has no Traefik. */
export function metricsUrlOf(host: Host<ProjectsOptions>): string | null {
  return host.options().traefikMetricsUrl ?? (host.views.traefik?.own.routes() ? METRICS_URL : null)
}

/** Says how to turn on the metrics of this host's Traefik. */
export function metricsRemedy(host: Host<ProjectsOptions>): string {
  const isManaged = host.views.containers?.source
    .fates()
    .some(({ translation }) => translation.container.name === MANAGED_CONTAINER)
  return isManaged && host.options().traefikMetricsUrl === null ? MANAGED_REMEDY : OWN_REMEDY
}
