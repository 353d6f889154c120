import type { Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { Timers } from '../../runtime/clock.ts'
import { MetricGroup, type Series } from '../../runtime/metrics.ts'
import { codeOf } from './errors.ts'
import type { TrafficUsage } from './usage.ts'

/** The metrics of held answers, by project. */
export interface GateMetrics {
  readonly heldSeconds: Histogram
  /** Returns the held answers. A scrape calls it before it reads the other two, so it may remove their series. */
  held: () => readonly Series[]
  readonly givenUp: Counter<'project' | 'reason'>
}

/** The metrics of carried connections. The usage is read at each scrape, so carrying a chunk calls no metrics code. */
export class ReachMetrics {
  listeners = (): { readonly open: number; readonly failed: number } => ({ open: 0, failed: 0 })
  readonly carriers: Gauge
  readonly ends: Counter<'how'>
  readonly retries: Counter
  readonly gate: GateMetrics
  readonly #attempts: Counter<'side' | 'result'>
  readonly #connectSeconds: ReturnType<MetricGroup['histogram']>

  constructor(usage: Readonly<TrafficUsage>, registry?: Registry) {
    const group = new MetricGroup(registry, 'constellation_reach_')
    group.readGauge('connections', 'Connections that this agent carries.', () => usage.connections)
    group.readGauge(
      'buffered_bytes',
      'Bytes from other agents that wait for a slow reader.',
      () => usage.bufferedBytes,
    )
    group.readCounters('bytes_total', 'Bytes that this agent has carried.', ['direction'], () =>
      Object.entries(usage.bytes),
    )
    group.readGauge('flows', 'UDP flows that this agent carries.', () => usage.flows)
    group.readGauge(
      'datagram_bytes',
      'Bytes of UDP datagrams that wait to be sent.',
      () => usage.datagramBytes,
    )
    group.readCounters(
      'datagrams_total',
      'UDP datagrams: `carried`, `dropped` on a congested or broken way, or `refused` at the limit of flows.',
      ['result'],
      () => Object.entries(usage.datagrams),
    )
    group.readGauges(
      'listeners',
      'Local addresses: `open`, or `failed` if the agent cannot listen there.',
      ['state'],
      () => Object.entries(this.listeners()),
    )
    this.carriers = group.gauge('carriers', 'Connections between agents that carry tunnels.')
    this.ends = group.counter('ended_total', 'Carried connections that have ended: `closed`, or `reset`.', [
      'how',
    ])
    this.retries = group.counter('retries_total', 'Connections of Traefik that went to an equal copy.')
    const unnamed = 'With access control the label `project` is empty.'
    group.readGauges(
      'gate_held_answers',
      `Answers that wait for the confirmation of their writes. ${unnamed}`,
      ['project'],
      () => this.gate.held(),
    )
    this.gate = {
      heldSeconds: group.histogram(
        'gate_held_seconds',
        `Time for which an answer, or a batch of a long one, has waited for the confirmation of its writes. ${unnamed}`,
        [0.005, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5, 30],
        ['project'],
      ),
      held: () => [],
      givenUp: group.counter(
        'gate_given_up_total',
        `Held answers that were not sent: \`timeout\`, \`refused\` if the writes could not be confirmed, or \`busy\` if too many were held. ${unnamed}`,
        ['project', 'reason'],
      ),
    }
    this.#attempts = group.counter(
      'attempts_total',
      'Attempts to connect a copy, as `caller` or as `owner`: `ok`, `unknown`, `refused`, `busy`, `forbidden` or `unreachable`.',
      ['side', 'result'],
    )
    this.#connectSeconds = group.histogram(
      'connect_seconds',
      'Time until a copy has accepted a connection.',
      [0.001, 0.005, 0.025, 0.1, 0.4, 1, 5],
    )
  }

  /** Runs an attempt of a caller, and counts its result. */
  async attempt<T>(clock: Pick<Timers, 'now'>, connect: () => Promise<T>): Promise<T> {
    const startMs = clock.now()
    try {
      const connected = await connect()
      this.connected('caller', clock.now() - startMs)
      return connected
    } catch (error) {
      this.failed('caller', error)
      throw error
    }
  }

  /** Counts an attempt that has succeeded. A caller tells how long it took. */
  connected(side: 'caller' | 'owner', ms?: number): void {
    this.#attempts.inc({ side, result: 'ok' })
    if (ms !== undefined) this.#connectSeconds.observe(ms / 1000)
  }

  /** Counts an attempt that has thrown `error`. */
  failed(side: 'caller' | 'owner', error: unknown): void {
    this.#attempts.inc({ side, result: codeOf(error).replace('RCH_', '').toLowerCase() })
  }
}
