import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'

/** A span as the collector took it. */
export interface TakenSpan {
  readonly node: string
  readonly name: string
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly startMs: number
  readonly endMs: number
  readonly status: { readonly code?: number }
  readonly attributes: Record<string, unknown>
}

/** A collector on loopback. It takes only OTLP in JSON with this `authorization`, and keeps its reasons in `refusals`. */
export async function startCollector(authorization?: string) {
  const spans: TakenSpan[] = []
  const bodies: string[] = []
  const refusals: unknown[] = []
  const server = createServer(async (request, response) => {
    try {
      const { method, url, headers } = request
      const body = await text(request)
      assert.deepEqual(
        [method, url, headers['content-type'], headers.authorization],
        ['POST', '/v1/traces', 'application/json', authorization],
      )
      bodies.push(body)
      spans.push(...spansOf(body))
    } catch (error) {
      refusals.push(error)
      response.statusCode = 400
    }
    response.setHeader('content-type', 'application/json').end('{}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { endpoint, spans, bodies, refusals, close: () => server.close().closeAllConnections() }
}

function* spansOf(body: string): Generator<TakenSpan> {
  for (const { resource, scopeSpans } of JSON.parse(body).resourceSpans) {
    const { 'service.name': service, 'service.instance.id': node } = attributesOf(resource.attributes)
    assert.equal(service, 'constellation')
    for (const span of scopeSpans.flatMap((scope: { spans: unknown[] }) => scope.spans)) {
      assert.match(span.traceId, /^(?!0+$)[\da-f]{32}$/)
      for (const id of [span.spanId, span.parentSpanId ?? span.spanId])
        assert.match(id, /^(?!0+$)[\da-f]{16}$/)
      assert.ok(span.name && [1, 2, 3, 4, 5].includes(span.kind))
      const [startMs, endMs] = [span.startTimeUnixNano / 1e6, span.endTimeUnixNano / 1e6]
      assert.ok(Date.now() - 600_000 < startMs && startMs <= endMs && endMs < Date.now() + 1000)
      yield { ...span, node, startMs, endMs, attributes: attributesOf(span.attributes) }
    }
  }
}

function attributesOf(list: { key: string; value: object }[]): Record<string, unknown> {
  return Object.fromEntries(list.map(({ key, value }) => [key, plain(value)]))
}

function plain(value: object): unknown {
  assert.match(Object.keys(value).join(), /^(string|bool|int|double|array)Value$/)
  const [inner] = Object.values(value)
  return 'arrayValue' in value ? inner.values.map(plain) : inner
}

/** The spans below a parent as sorted, indented lines of name and node. */
export function tree(spans: readonly TakenSpan[], parent: string | undefined): string[] {
  return spans
    .filter(({ parentSpanId }) => parentSpanId === parent)
    .map(({ name, node, spanId }) => [`${name} ${node}`, ...tree(spans, spanId).map((line) => `  ${line}`)])
    .sort()
    .flat()
}
