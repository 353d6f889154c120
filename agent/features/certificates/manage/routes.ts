import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { type Certificate, coveringNames, plainName } from '../../../../providers/certificates/certificate.ts'
import { servedOf } from '../../../../providers/certificates/served.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { HOST_NAME_CHARS_MAX } from '../../../../runtime/host-name.ts'
import { suggest } from '../../../../runtime/suggest.ts'
import { abridged, shorten } from '../../../../runtime/text.ts'
import { badRequest, HttpError, notFound } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { firstParam, hasParam } from '../../../http/base/query.ts'
import { nullable, query } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { SECRET_HEADER } from '../secret-file.ts'
import { addImportRoute } from './import-route.ts'
import { type CertificateList, ListSchema, listOf } from './list.ts'
import { type CertificateRoutesContext, commit, refreshed } from './managed.ts'

/** The answer of `DELETE /api/v1/certificates`. */
export interface RemoveAnswer {
  readonly id: string | null
  readonly forgotten: readonly string[]
  readonly uncovered: readonly string[]
  readonly wantedBy: readonly string[]
}

/** The answer of `GET /api/v1/certificates/export`. */
export interface ExportAnswer {
  readonly id: string
  readonly notAfter: string
  readonly isCurrent: boolean
  readonly chain: string
  readonly key: string
}

const texts = (description: string) => Type.Array(Type.String(), { description })
const RemoveSchema = Type.Object({
  id: nullable(Type.String({ description: 'Of the certificate; null if there was only an order' })),
  forgotten: texts('Names that `certificates order` had asked for'),
  uncovered: texts('Its names that no certificate covers now'),
  wantedBy: texts('What makes the cluster order one of these again'),
})
const ExportSchema = Type.Object({
  id: Type.String(),
  notAfter: Type.String(),
  isCurrent: ListSchema.properties.isCurrent,
  chain: Type.String({ description: 'PEM, without the root' }),
  key: Type.String({ description: 'PEM, PKCS #8' }),
})
const NAMED = { 400: 'The name is missing', 404: 'There is no such certificate' }
const UNKNOWN = 'No leader has told this node yet which certificates there are'

/** What operators do with certificates, but for ordering them. */
export function addManageRoutes(routes: Routes, managed: CertificateRoutesContext): void {
  const { node, store, ordering, wall } = managed
  const demandKnown = (): void => {
    if (!store.isKnown) throw new HttpError('HTTP_UNAVAILABLE', 503, UNKNOWN)
  }
  addImportRoute(routes, managed)
  routes.add({
    method: 'GET',
    url: '/api/v1/certificates',
    permission: 'operator:read',
    summary: 'The certificates and orders of the cluster, without keys. It needs no leader.',
    query: query({ stale: "Answer from this node's copy, and ask no leader" }),
    responses: { 200: { description: 'OK', json: ListSchema }, 503: UNKNOWN },
    async answer(request, reply): Promise<CertificateList> {
      const isCurrent = !hasParam(request.query, 'stale') && (await refreshed(managed, reply))
      demandKnown()
      const isOrdering = managed.options().email !== null
      return { node, isCurrent, isOrdering, ...listOf(store, await ordering.orders(), wall()) }
    },
  })
  routes.add({
    method: 'DELETE',
    url: '/api/v1/certificates',
    permission: 'operator:write',
    summary: 'Remove a certificate with its key, and take back an order by hand for this name.',
    query: query({ name: 'Its id, or one of its names' }),
    responses: {
      200: { description: 'What was removed', json: RemoveSchema },
      ...NAMED,
      409: 'Several certificates have this name, or it is wanted and has none',
    },
    async answer(request, reply): Promise<RemoveAnswer> {
      const name = nameIn(request)
      await store.refresh(leaderCall(reply))
      const id = idToRemove(store, name)
      const names = store.certificates.get(id ?? '')?.names ?? [name]
      // First, or the holder of the lease would order it again at once. Its other names may have successors that must stay.
      const forgotten = await ordering.forget([name], leaderCall(reply))
      await commit(managed, id === null ? [] : [store.removing(id)], reply)
      const isCovered = coverageOf(store, wall())
      const uncovered = names.filter((each) => !isCovered(each))
      const isLost = (each: string): boolean =>
        !isCovered(each) && coveringNames(each).some((cover) => names.includes(cover))
      const orders = (await ordering.orders()).filter(
        (order) => order.state !== 'refused' && order.names.some(isLost),
      )
      const wantedBy = [...new Set(orders.flatMap((order) => order.wantedBy))]
      if (id !== null || forgotten.length > 0) return { id, forgotten, uncovered, wantedBy }
      if (wantedBy.length === 0) throw noSuchCertificate(store, name)
      const message = `"${name}" has no certificate yet; to end its order, take the name out of ${wantedBy.join(', ')}`
      throw new HttpError<'CRT_WANTED'>('CRT_WANTED', 409, message)
    },
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/certificates/export',
    permission: 'operator:read',
    exportsKeys: true,
    summary: `A certificate with its private key. It needs the header ${SECRET_HEADER}, and no leader.`,
    query: query({ name: 'A host name, for the certificate that is served for it; or an id' }),
    responses: {
      200: { description: 'OK', json: ExportSchema },
      ...NAMED,
      409: 'This node cannot decrypt it',
      503: UNKNOWN,
    },
    async answer(request, reply): Promise<ExportAnswer> {
      managed.right.demand(request)
      const name = nameIn(request)
      const isCurrent = await refreshed(managed, reply)
      demandKnown()
      const certificate = servedFor(store, name, wall()) ?? store.certificates.get(name)
      const key = store.keyOf(certificate?.id ?? '')
      if (certificate === undefined || key === null) {
        if (!store.locked.some((id) => coveringNames(name).includes(id) || id.startsWith(`${name}+`)))
          throw noSuchCertificate(store, name)
        throw new HttpError<'CRT_LOCKED'>(
          'CRT_LOCKED',
          409,
          `no cluster key of this node decrypts "${name}"; ask another node`,
        )
      }
      const { id, chain, notAfter } = certificate
      request.trail?.transact([id], false)
      reply.header('cache-control', 'no-store')
      return { id, notAfter: new Date(notAfter).toISOString(), isCurrent, chain, key }
    },
  })
}

function nameIn(request: FastifyRequest): string {
  const name = plainName(firstParam(request.query, 'name') ?? '')
  if (name === '') throw badRequest('?name is missing')
  return name
}

/**
 * The id of the certificate that has this id, or else of the only one that lists this name; null if there is none. A wildcard
 * that only covers the name does not count, since other names depend on it.
 * @throws HttpError 409 if several list the name
 */
function idToRemove(store: CertificateStore, name: string): string | null {
  if (store.certificates.has(name) || store.locked.includes(name)) return name
  const ids = [
    ...[...store.certificates.values()].filter(({ names }) => names.includes(name)).map(({ id }) => id),
    ...store.locked.filter((id) => id.startsWith(`${name}+`)),
  ]
  if (ids.length <= 1) return ids[0] ?? null
  const message = `${ids.length} certificates have the name "${name}"; give the id of one: ${abridged(ids.toSorted(), 10)}`
  throw new HttpError<'CRT_AMBIGUOUS'>('CRT_AMBIGUOUS', 409, message)
}

/** The certificate that is served for a name: one that lists it before a wildcard, and of those the last to end. */
function servedFor(store: CertificateStore, name: string, nowMs: number): Certificate | undefined {
  const { certificates } = servedOf(store.certificates.values(), nowMs)
  return coveringNames(name).flatMap((each) => certificates.filter(({ names }) => names.includes(each)))[0]
}

/** Tells whether a certificate that has not expired covers a name. */
function coverageOf(store: CertificateStore, nowMs: number): (name: string) => boolean {
  const valid = [...store.certificates.values()].filter(({ notAfter }) => notAfter >= nowMs)
  const covered = new Set(valid.flatMap(({ names }) => names))
  return (name) => coveringNames(name).some((each) => covered.has(each))
}

/** 404, with the name that was probably meant. */
function noSuchCertificate(store: CertificateStore, name: string): HttpError {
  const names = new Set([...store.certificates.values()].flatMap((each) => each.names))
  const wildcard = coveringNames(name).find((each) => names.has(each))
  const meant = name.length > HOST_NAME_CHARS_MAX ? null : suggest(name, [...names])
  let advice = '`constellation certificates list` shows all'
  if (meant !== null) advice = `did you mean "${meant}"?`
  if (wildcard !== undefined) advice = `the one for "${wildcard}" covers it`
  return notFound(`no certificate has the name or id "${shorten(name, HOST_NAME_CHARS_MAX)}"; ${advice}`)
}
