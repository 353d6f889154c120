import type { Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'

/** The figures of one service at this moment. */
export interface ServiceFigures {
  readonly open: number
  readonly waiting: number
  readonly openBreakers: number
}

/** The metrics of the names below `any`. */
export function createAnyMetrics(registry: Registry | undefined, figures: () => readonly ServiceFigures[]) {
  const group = new MetricGroup(registry, 'constellation_any_')
  // No label names a service: reading metrics does not need the right to know them.
  const sum = (field: keyof ServiceFigures) => (): number =>
    figures().reduce((total, each) => total + each[field], 0)
  group.readGauge('connections', 'Connections that have a copy.', sum('open'))
  group.readGauge('waiting_connections', 'Connections that have no copy yet.', sum('waiting'))
  group.readGauge('open_breakers', 'Copies that have failed and not succeeded since.', sum('openBreakers'))
  return {
    connections: group.counter(
      'connections_total',
      'New connections to names below `any`: `ok`, `no_copy`, `failed` at each copy, `busy`, or `gone` before they had a copy.',
      ['result'],
    ),
    retries: group.counter('retries_total', 'Further attempts for connections that had carried no byte.'),
    trips: group.counter(
      'breaker_trips_total',
      'Failures that opened the breaker of a copy, or kept it open.',
    ),
    cut: group.counter(
      'cut_total',
      'Connections that were reset because their copy lost its tag or its claim.',
    ),
  } as const
}

export type AnyMetrics = ReturnType<typeof createAnyMetrics>
