import {
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  type SpanOptions,
  type Tracer,
  trace,
} from '@opentelemetry/api'
import { ExportResultCode } from '@opentelemetry/core'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http'
import { resourceFromAttributes } from '@opentelemetry/resources'
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  RandomIdGenerator,
  SamplingDecision,
  type SpanExporter,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from '@opentelemetry/sdk-trace'
import type { Logger } from 'pino'
import type { Counter } from 'prom-client'
import { VERSION } from '../../version.ts'

const SEND_EVERY_MS = 1000
export const QUEUED_MAX = 8192
/** For one batch with its retries. It is short, because the process cannot end before it is over. */
const SEND_TIMEOUT_MS = 2000
const DRIFT_MS_MAX = 3

interface SpansOptions {
  readonly url: string
  readonly headers: Record<string, string>
  readonly samplePercent: number
  readonly cluster: string
  readonly node: string
}

interface SpansCollaborators {
  readonly counter: Counter<'result'>
  readonly log: Logger
}

/** Makes the spans of this node and sends them to the collector. It registers nothing globally. */
export class Spans {
  readonly #provider: TracerProvider
  readonly #tracer: Tracer
  readonly #sampler: TraceIdRatioBasedSampler
  readonly #counter: Counter<'result'>
  #givenIds: SpanContext | null = null
  #originMs = performance.timeOrigin

  constructor(
    { url, headers, samplePercent, cluster, node }: SpansOptions,
    collaborators: SpansCollaborators,
  ) {
    const random = new RandomIdGenerator()
    const exporter = watched(
      new OTLPTraceExporter({ url, headers, timeoutMillis: SEND_TIMEOUT_MS }),
      collaborators,
    )
    this.#counter = collaborators.counter
    this.#sampler = new TraceIdRatioBasedSampler(samplePercent / 100)
    this.#provider = new TracerProvider({
      resource: resourceFromAttributes({
        'service.name': 'constellation',
        'service.namespace': cluster,
        'service.instance.id': node,
        'service.version': VERSION,
      }),
      sampler: new ParentBasedSampler({ root: this.#sampler }),
      idGenerator: {
        generateTraceId: () => this.#givenIds?.traceId ?? random.generateTraceId(),
        generateSpanId: () => this.#givenIds?.spanId ?? random.generateSpanId(),
      },
      spanProcessors: [
        new BatchSpanProcessor({ exporter, scheduledDelayMillis: SEND_EVERY_MS, maxQueueSize: QUEUED_MAX }),
      ],
    })
    this.#tracer = this.#provider.getTracer('constellation', VERSION)
  }

  /** Unix milliseconds with a fraction, which `Date.now` lacks. It follows when the clock is set. */
  now(): number {
    const sinceMs = performance.now()
    if (Math.abs(this.#originMs + sinceMs - Date.now()) > DRIFT_MS_MAX)
      this.#originMs = Date.now() - performance.now()
    return this.#originMs + sinceMs
  }

  /** Whether a trace with this id is in the sample. Nodes with the same setting agree. */
  samples(traceId: string): boolean {
    return this.#sampler.shouldSample(ROOT_CONTEXT, traceId).decision === SamplingDecision.RECORD_AND_SAMPLED
  }

  /** Starts a span; without a parent, a trace. */
  start(name: string, parent: SpanContext | null, options: SpanOptions): Span {
    const context = parent === null ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent)
    const span = this.#tracer.startSpan(name, { startTime: this.now(), ...options }, context)
    if (span.isRecording()) this.#counter.inc({ result: 'made' })
    return span
  }

  /** Starts a trace with these ids. */
  startAs(name: string, ids: SpanContext, options: SpanOptions): Span {
    this.#givenIds = ids
    const span = this.start(name, null, options)
    this.#givenIds = null
    return span
  }

  /** Sends what is left. A failure is only logged. */
  async stop(): Promise<void> {
    await Promise.allSettled([this.#provider.shutdown()])
  }
}

/** Counts what the exporter sends, and logs the beginning and the end of a failure. */
function watched(exporter: SpanExporter, { counter, log }: SpansCollaborators): SpanExporter {
  let wasSent = true
  return {
    shutdown: () => exporter.shutdown(),
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        const isSent = result.code === ExportResultCode.SUCCESS
        counter.inc({ result: isSent ? 'sent' : 'failed' }, spans.length)
        // Only the message: the error also holds the body of the answer, which may repeat our headers.
        if (wasSent && !isSent)
          log.warn(
            { reason: result.error?.message },
            'the collector takes no traces; check tracing.endpoint and tracing.headers_file',
          )
        if (isSent && !wasSent) log.info('the collector takes traces again')
        wasSent = isSent
        done(result)
      }),
  }
}
