import { isSpanContextValid, type SpanContext, SpanKind, TraceFlags } from '@opentelemetry/api'
import type { ConsensusClient } from '../../../consensus/client.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { Spans } from './spans.ts'

const REPORT = 'traced-writes'
const TELL_EVERY_MS = 250
const TELL_TIMEOUT_MS = 2000
/** Most notes that wait to be sent, and that wait for their entry. */
export const NOTES_MAX = 1024
/** At least so many batches are remembered. */
const BATCHES_KEPT = 4096

/** Says to which span an entry of the log belongs. */
interface Note extends Pick<SpanContext, 'traceId' | 'spanId'> {
  readonly index: number
}

/** The entries `first` to `last` were written or applied in this time. */
interface Batch {
  readonly first: number
  readonly last: number
  readonly startMs: number
  readonly endMs: number
}

interface WriteTracesCollaborators {
  readonly spans: Pick<Spans, 'now' | 'start'>
  readonly reports: Pick<NodeReports, 'offer' | 'ask'>
  readonly client: Pick<ConsensusClient, 'status'>
}

/**
 * Follows writes through the Raft group. Neither the log nor Raft's messages carry a trace, so nodes of any release work together.
 * Instead each node remembers when it wrote and applied its latest entries. The node that took a write tells the others afterwards
 * which index it got, and they make their spans from memory.
 */
export class WriteTraces {
  readonly #with: WriteTracesCollaborators
  readonly #written: Batch[] = []
  readonly #applied: Batch[] = []
  readonly #untold: Note[] = []
  #waiting: Note[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(collaborators: WriteTracesCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (notes) => {
      if (!Array.isArray(notes)) return
      this.#waiting = [...this.#waiting, ...notes.filter(isNote)].slice(-NOTES_MAX)
      this.#settle()
    })
  }

  /** A write of this node, with this span, became the entry `index`. */
  proposed({ traceId, spanId }: SpanContext, index: number): void {
    if (this.#untold.length >= NOTES_MAX) return
    if (this.#untold.push({ traceId, spanId, index }) === 1)
      this.#timer = setTimeout(() => this.#tell(), TELL_EVERY_MS)
  }

  /** `count` entries up to `last` have just reached the disk of this node. */
  written(count: number, last: number, durationMs: number): void {
    this.#remember(this.#written, count, last, durationMs)
  }

  /** `count` entries up to `last` have just been applied on this node. */
  applied(count: number, last: number): void {
    this.#remember(this.#applied, count, last, 0)
  }

  stop(): void {
    clearTimeout(this.#timer)
  }

  #remember(batches: Batch[], count: number, last: number, durationMs: number): void {
    if (count === 0) return
    const endMs = this.#with.spans.now()
    batches.push({ first: last - count + 1, last, startMs: endMs - durationMs, endMs })
    if (batches.length >= 2 * BATCHES_KEPT) batches.splice(0, BATCHES_KEPT)
    if (this.#waiting.length > 0) this.#settle()
  }

  #tell(): void {
    const { reports, client } = this.#with
    const notes = this.#untold.splice(0)
    // Nodes that are away, older or without tracing refuse. The trace then lacks their spans.
    void Promise.allSettled(
      client.status().peers.map(({ id }) => reports.ask(id, REPORT, notes, { timeoutMs: TELL_TIMEOUT_MS })),
    )
  }

  /** A node that is behind makes its spans when it has caught up. */
  #settle(): void {
    const reached = Math.min(this.#written.at(-1)?.last ?? 0, this.#applied.at(-1)?.last ?? 0)
    for (const note of this.#waiting) if (note.index <= reached) this.#trace(note)
    this.#waiting = this.#waiting.filter(({ index }) => index > reached)
  }

  #trace({ traceId, spanId, index }: Note): void {
    const { spans, client } = this.#with
    const holds = ({ first, last }: Batch): boolean => first <= index && index <= last
    const written = this.#written.findLast(holds)
    const applied = this.#applied.findLast(holds)
    if (written === undefined || applied === undefined) return
    // With a quorum of others, a node can apply an entry before its own disk has it.
    const span = spans.start(
      'raft.replicate',
      { traceId, spanId, traceFlags: TraceFlags.SAMPLED, isRemote: true },
      {
        kind: SpanKind.CONSUMER,
        startTime: Math.min(written.startMs, applied.endMs),
        attributes: { 'raft.index': index, 'raft.role': client.status().role },
      },
    )
    const attributes = { 'raft.entries': written.last - written.first + 1 }
    spans
      .start('raft.fsync', span.spanContext(), { startTime: written.startMs, attributes })
      .end(written.endMs)
    span.addEvent('applied', applied.endMs).end(Math.max(written.endMs, applied.endMs))
  }
}

function isNote(value: unknown): value is Note {
  const note = Object(value)
  return Number.isSafeInteger(note.index) && isSpanContextValid(note)
}
