import { Type } from 'typebox'
import type { Certificate } from '../../../../providers/certificates/certificate.ts'
import { nearness } from '../../../../providers/certificates/health/expiry.ts'
import type { OrderStatus } from '../../../../providers/certificates/ordering/status.ts'
import { servedOf } from '../../../../providers/certificates/served.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { compareText } from '../../../../runtime/text.ts'
import { nullable } from '../../../http/base/schemas.ts'
import { type OrderJson, OrderSchema, orderJson } from '../ordering/routes.ts'

const STATES = ['valid', 'expiring', 'expired', 'not-yet-valid'] as const

/** A certificate in an answer. Its times are in ISO 8601. */
export interface CertificateJson extends Omit<Certificate, 'chain' | 'notBefore' | 'notAfter'> {
  readonly state: (typeof STATES)[number]
  readonly isServed: boolean
  readonly notBefore: string
  readonly notAfter: string
}

/** The answer of `GET /api/v1/certificates`. It never holds a key. */
export interface CertificateList {
  readonly node: string
  readonly isCurrent: boolean
  readonly isOrdering: boolean
  readonly certificates: readonly CertificateJson[]
  readonly locked: readonly string[]
  readonly orders: readonly OrderJson[]
}

export const ListSchema = Type.Object({
  node: Type.String({ description: 'The node that answers' }),
  isCurrent: Type.Boolean({
    description: "A leader has confirmed the list; otherwise it is this node's copy",
  }),
  isOrdering: Type.Boolean({ description: 'certificates.email is set' }),
  certificates: Type.Array(
    Type.Object({
      id: Type.String({ description: 'Follows from the names' }),
      names: Type.Array(Type.String()),
      state: Type.String({ description: STATES.join(', ') }),
      isServed: Type.Boolean({ description: 'Traefik gets it' }),
      issuer: Type.String(),
      notBefore: Type.String(),
      notAfter: Type.String(),
      fingerprint: Type.String({ description: 'SHA-256, in hexadecimal' }),
      directory: nullable(
        Type.String({ description: 'Where the cluster ordered it; null if it was imported' }),
      ),
    }),
  ),
  locked: Type.Array(Type.String({ description: 'Ids of the certificates that this node cannot decrypt' })),
  orders: Type.Array(OrderSchema),
})

/** The certificates and orders as they are at this time, sorted by id. */
export function listOf(
  store: CertificateStore,
  orders: readonly OrderStatus[],
  nowMs: number,
): Pick<CertificateList, 'certificates' | 'locked' | 'orders'> {
  const served = new Set(servedOf(store.certificates.values(), nowMs).certificates)
  const certificates = [...store.certificates.values()]
    .sort((a, b) => compareText(a.id, b.id))
    .map((certificate): CertificateJson => {
      const { id, names, issuer, notBefore, notAfter, fingerprint, directory } = certificate
      return {
        id,
        names,
        state: stateOf(certificate, nowMs),
        isServed: served.has(certificate),
        issuer,
        notBefore: new Date(notBefore).toISOString(),
        notAfter: new Date(notAfter).toISOString(),
        fingerprint,
        directory,
      }
    })
  return { certificates, locked: store.locked.toSorted(compareText), orders: orders.map(orderJson) }
}

function stateOf(certificate: Certificate, nowMs: number): CertificateJson['state'] {
  if (nowMs > certificate.notAfter) return 'expired'
  if (nowMs < certificate.notBefore) return 'not-yet-valid'
  return nearness(certificate, certificate.notAfter, nowMs) === 'far' ? 'valid' : 'expiring'
}
