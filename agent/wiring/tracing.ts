import type { FastifyInstance } from 'fastify'
import { MetricGroup } from '../../runtime/metrics.ts'
import { readHeadersFile } from '../telemetry/tracing/headers-file.ts'
import type { ConsensusParts } from './consensus.ts'

/** The tracing of this node. */
interface Tracing {
  readonly traceRequests: (app: FastifyInstance) => void
  stop(): Promise<void>
}

/** Begins to trace. While tracing is off it answers null and loads nothing. @throws ConfigError for the file of headers */
export async function startTracing(parts: ConsensusParts): Promise<Tracing | null> {
  const { config, logger, metrics, views, mesh, reports, catalog, client, replicaMetrics } = parts
  const counter = new MetricGroup(metrics, 'constellation_trace_').counter(
    'spans_total',
    'Spans: made, sent to the collector, failed. The rest waits or was dropped',
    ['result'],
  )
  const { tracing, cluster, node } = config
  const { url, samplePercent, headersFile } = tracing
  if (url === null) return null
  const headers = readHeadersFile(headersFile)
  const { Spans } = await import('../telemetry/tracing/spans.ts')
  const { WriteTraces } = await import('../telemetry/tracing/writes.ts')
  const { DocumentTraces } = await import('../telemetry/tracing/documents.ts')
  const { traceRequests } = await import('../http/oversight/tracing.ts')
  const spans = new Spans(
    { url, headers, samplePercent, cluster: cluster.name, node: node.name },
    { counter, log: logger('tracing') },
  )
  const writes = new WriteTraces({ spans, reports, client })
  replicaMetrics.observer = writes
  const settleMs = (): number => views.traefik?.settleMs ?? 0
  const documents = new DocumentTraces({ ownId: mesh.id }, { spans, catalog: catalog.store, settleMs })
  return {
    traceRequests: (app) => traceRequests(app, { spans, writes, documents }),
    stop() {
      writes.stop()
      documents.stop()
      return spans.stop()
    },
  }
}
