import type { Counter, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

/** Metrics of the Docker source. Without a registry they are not published. */
export class DockerMetrics {
  readonly #events: Counter<'action'>
  readonly #resyncs: Counter
  readonly #disconnects: Counter
  readonly #restarts: Counter<'result'>
  readonly #runOnce: Counter<'action' | 'result'>

  constructor(
    registry: Registry | undefined,
    read: {
      readonly connected: () => boolean
      readonly containers: () => number
      readonly instances: () => number
      readonly problems: () => number
    },
  ) {
    const docker = new MetricGroup(registry, 'constellation_docker_')
    docker.readGauge('connected', '1 while the Docker engine answers.', () => Number(read.connected()))
    docker.readGauge('containers', 'Containers of the engine, running or not.', read.containers)
    docker.readGauge('instances', 'Containers that are in the catalog.', read.instances)
    docker.readGauge('problems', 'Problems of the labels and ports of containers.', read.problems)
    this.#events = docker.counter('events_total', 'Events received from the engine.', ['action'])
    this.#resyncs = docker.counter('resyncs_total', 'Times the agent listed all containers.')
    this.#disconnects = docker.counter('disconnects_total', 'Connections to the engine that were lost.')
    this.#restarts = docker.counter(
      'restarts_total',
      'Restarts of unhealthy containers: done, failed, or held back.',
      ['result'],
    )
    this.#runOnce = docker.counter(
      'run_once_total',
      'Each start and stop of a run-once container: done or failed.',
      ['action', 'result'],
    )
  }

  heard(action: string): void {
    this.#events.inc({ action: ACTIONS.has(action) ? action : 'other' })
  }

  resynced(): void {
    this.#resyncs.inc()
  }

  /** @param connected whether there was a connection */
  disconnected(connected: boolean): void {
    if (connected) this.#disconnects.inc()
  }

  restarted(result: 'done' | 'failed' | 'held'): void {
    this.#restarts.inc({ result })
  }

  ranOnce(action: 'start' | 'stop', result: 'done' | 'failed'): void {
    this.#runOnce.inc({ action, result })
  }
}

/** Actions with a count of their own. All others are counted as `other`, so that an engine cannot add labels without end. */
const ACTIONS: ReadonlySet<string> = new Set([
  'create',
  'start',
  'restart',
  'die',
  'stop',
  'kill',
  'pause',
  'unpause',
  'oom',
  'rename',
  'update',
  'destroy',
  'health_status',
  'network connect',
  'network disconnect',
])
