import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { type SpanContext, SpanKind, TraceFlags } from '@opentelemetry/api'
import type { Catalog, NodeRecord } from '../../../discovery/catalog/types.ts'
import type { Spans } from './spans.ts'

/** Most changes that wait for a poll. */
const UNSERVED_MAX = 256
const POLLERS_MAX = 256
const NAMES_MAX = 16

interface DocumentTracesCollaborators {
  readonly spans: Spans
  readonly catalog: Pick<Catalog, 'nodes' | 'onChange' | 'synced'>
  /** How long the document may hold a change back. */
  readonly settleMs: () => number
}

/**
 * Follows a change of a node's record into the document that Traefik gets on each node. All nodes derive the ids of the trace from
 * the version of the record, so gossip carries nothing for it.
 */
export class DocumentTraces {
  readonly stop: () => void
  readonly #ownId: string
  readonly #with: DocumentTracesCollaborators
  readonly #etagByPoller = new Map<string, string>()
  #records = new Map<string, NodeRecord>()
  #unserved: { readonly parent: SpanContext; readonly atMs: number }[] = []

  constructor({ ownId }: { readonly ownId: string }, collaborators: DocumentTracesCollaborators) {
    this.#ownId = ownId
    this.#with = collaborators
    this.stop = collaborators.catalog.onChange({ kind: 'all' }, () => this.#compare())
  }

  /** A poll that came at `startTime` has been answered. `poller` tells apart those who get different documents. */
  served(poller: string, etag: string, startTime: number): void {
    const { spans, settleMs } = this.#with
    const isChanged = this.#etagByPoller.get(poller) !== etag
    if (this.#etagByPoller.size >= POLLERS_MAX) this.#etagByPoller.clear()
    this.#etagByPoller.set(poller, etag)
    const includedUntilMs = isChanged ? spans.now() : startTime - settleMs()
    const attributes = { 'traefik.etag': etag, 'traefik.changed': isChanged }
    for (const { parent, atMs } of this.#unserved) {
      if (atMs <= includedUntilMs)
        spans.start('traefik.render', parent, { startTime, attributes }).end(spans.now())
    }
    this.#unserved = this.#unserved.filter(({ atMs }) => atMs > includedUntilMs)
  }

  #compare(): void {
    const before = this.#records
    this.#records = new Map(this.#with.catalog.nodes().map(({ record }) => [record.id, record]))
    for (const [id, record] of this.#records) {
      const previous = before.get(id)
      if (previous === undefined || isDeepStrictEqual(previous.version, record.version)) continue
      // What a node hears in its first exchange may be days old.
      if (id === this.#ownId || this.#with.catalog.synced) this.#trace(previous, record)
    }
  }

  #trace(previous: NodeRecord, record: NodeRecord): void {
    const { spans } = this.#with
    const version = `${record.version.incarnation}.${record.version.sequence}`
    const hash = createHash('sha256').update(`${record.id} ${version}`).digest('hex')
    const ids = { traceId: hash.slice(0, 32), spanId: hash.slice(32, 48), traceFlags: TraceFlags.SAMPLED }
    if (!spans.samples(ids.traceId)) return
    const attributes = { 'catalog.node': record.name, 'catalog.version': version }
    const span =
      record.id === this.#ownId
        ? spans
            .startAs('catalog.change', ids, { kind: SpanKind.PRODUCER, attributes })
            .setAttribute('catalog.services', changedServices(previous, record))
        : spans.start('catalog.receive', { ...ids, isRemote: true }, { kind: SpanKind.CONSUMER, attributes })
    const atMs = spans.now()
    span.end(atMs)
    if (this.#unserved.push({ parent: span.spanContext(), atMs }) > UNSERVED_MAX) this.#unserved.shift()
  }
}

/** The names of the first services whose instance or checks differ. */
function changedServices(before: NodeRecord, after: NodeRecord): string[] {
  const checked = differing(before.checks, after.checks).flatMap(
    ({ serviceId }) => after.services.get(serviceId) ?? [],
  )
  const names = [...differing(before.services, after.services), ...checked].map(({ name }) => name)
  return [...new Set(names)].slice(0, NAMES_MAX)
}

function differing<T>(before: ReadonlyMap<string, T>, after: ReadonlyMap<string, T>): T[] {
  return [...before, ...after]
    .filter(([id]) => !isDeepStrictEqual(before.get(id), after.get(id)))
    .map(([, item]) => item)
}
