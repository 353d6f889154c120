import type { FastifyInstance } from 'fastify'
import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { NodeSettings } from '../cluster/settings/node-settings.ts'
import type { FeatureViews } from '../http/collaborators.ts'
import { readHeadersFile } from '../telemetry/tracing/headers-file.ts'
import type { ConsensusParts } from './consensus.ts'
import type { Facts } from './facts.ts'

/** The tracing of this node. */
interface Tracing {
  readonly traceRequests: (app: FastifyInstance) => void
  stop(): Promise<void>
}

/** Begins to trace. While tracing is off it answers null and loads nothing. @throws ConfigError for the file of headers */
export async function startTracing(
  settings: NodeSettings,
  { mesh, reports, catalog }: Facts,
  { consensus, replicaMetrics }: ConsensusParts,
  { log, metrics, views }: { readonly log: Logger; readonly metrics: Registry; readonly views: FeatureViews },
): Promise<Tracing | null> {
  const counter = new MetricGroup(metrics, 'constellation_trace_').counter(
    'spans_total',
    'Spans: made, sent to the collector, failed. The rest waits or was dropped',
    ['result'],
  )
  const { tracing, cluster, node } = settings.running
  const { url, samplePercent, headersFile } = tracing
  if (url === null) return null
  const headers = readHeadersFile(headersFile)
  const { Spans } = await import('../telemetry/tracing/spans.ts')
  const { WriteTraces } = await import('../telemetry/tracing/writes.ts')
  const { DocumentTraces } = await import('../telemetry/tracing/documents.ts')
  const { traceRequests } = await import('../telemetry/tracing/requests.ts')
  const spans = new Spans(
    { url, headers, samplePercent, cluster: cluster.name, node: node.name },
    { counter, log },
  )
  const writes = new WriteTraces({ spans, reports, client: consensus.client })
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
