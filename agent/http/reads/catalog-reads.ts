import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Catalog, CatalogSelector } from '../../../discovery/catalog/types.ts'
import { visibleCatalog } from '../../security/access/visible-catalog.ts'
import { HttpError } from '../base/errors.ts'
import { LEADER_WAIT_MS } from '../base/leader-call.ts'
import { knownCaller } from '../base/permissions.ts'
import { hasParam } from '../base/query.ts'
import { clientSignal, renderJson, sendJsonBytes } from '../base/replies.ts'
import type { CatalogContext } from '../collaborators.ts'
import type { RouteDescription, Routes } from '../route-table.ts'
import { instancesOf } from './catalog-lookups.ts'
import { readOptions, setOwnViewHeaders } from './read-options.ts'
import { markFiltered } from './readable.ts'
import type { RenderedBody } from './shared-renders.ts'

/** What a request reads of the catalog. */
export interface CatalogRead {
  readonly selector: CatalogSelector
  /** It gets the part of the catalog that the caller may read, and must use no other. */
  readonly value: (catalog: Catalog) => unknown
}

interface CatalogRoute extends Omit<RouteDescription, 'method' | 'resource'> {
  /** Parses the request, once, however often a blocking query then reads. */
  readonly read: (request: FastifyRequest) => CatalogRead
}

/**
 * Waits a moment for the catalog of a node that has just started and has not heard from another one. An empty list would make
 * clients believe that there are no services.
 * @throws HttpError 500 if the catalog is not known by then, so that clients ask again
 */
export async function catalogKnown(
  { readiness }: { readonly readiness: Pick<CatalogContext['readiness'], 'complete' | 'whenComplete'> },
  reply: FastifyReply,
): Promise<void> {
  if (readiness.complete || (await readiness.whenComplete(LEADER_WAIT_MS, clientSignal(reply)))) return
  const why = 'this node has just started, and has heard of no other yet what there is'
  throw new HttpError('HTTP_UNAVAILABLE', 500, `No catalog: ${why}`)
}

/** Adds a GET that reads the catalog, and leaves out what the caller may not read. */
export function addCatalogRead(
  routes: Routes,
  context: CatalogContext,
  { read, ...spec }: CatalogRoute,
): void {
  routes.add({
    ...spec,
    method: 'GET',
    resource: 'filtered',
    summary: `${spec.summary} Blocks with ?index.`,
    handler: (request, reply) => sendCatalogRead(context, request, reply, read(request)),
  })
}

/**
 * Answers a blocking read of the catalog. The catalog is this node's own view, so it needs no leader, and the header says
 * `stale` whatever consistency was asked for. A change that leaves the body as it was does not wake the client. A query does not
 * block on an index from another agent, or from an earlier run of this one.
 */
async function sendCatalogRead(
  context: CatalogContext,
  request: FastifyRequest,
  reply: FastifyReply,
  read: CatalogRead,
): Promise<FastifyReply> {
  const options = readOptions(request)
  const { catalog } = context
  // If this node knows some instances of the service, those are better than an error.
  const isKnown = read.selector.kind === 'service' && instancesOf(catalog, read.selector.name).length > 0
  if (!isKnown) await catalogKnown(context, reply)
  const index = catalog.isOwnIndex(options.index) ? options.index : 0
  const render = (): RenderedBody => {
    let isFiltered = false
    const visible = visibleCatalog(catalog, knownCaller(request), () => {
      isFiltered = true
    })
    const text = renderJson(request, read.value(visible))
    return { text, isFiltered }
  }
  // The order of a list that is sorted by distance can change although the catalog does not.
  const isShared = !hasParam(request.query, 'near')
  const answer = await context.parking.answerRequest(
    { index, waitMs: options.waitMs },
    {
      async read() {
        const storeIndex = catalog.index
        const { text, bytes, isFiltered } = isShared
          ? context.renders.get(request.originalUrl, storeIndex, knownCaller(request).scope, render)
          : { ...render(), bytes: null }
        const index = catalog.indexOf(read.selector)
        const answer = { bytes: bytes ?? Buffer.from(text), index, isFiltered }
        return { index, storeIndex, fingerprint: text, answer }
      },
      watch: (listener) => catalog.onChange(read.selector, listener),
    },
    reply,
  )
  if (answer.isFiltered) markFiltered(reply)
  setOwnViewHeaders(reply, context, answer.index)
  return sendJsonBytes(reply, answer.bytes)
}
