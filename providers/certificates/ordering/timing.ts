import { backoffMs } from '../../../runtime/backoff.ts'
import type { Certificate } from '../certificate.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
/** The longest pause after a failure. */
export const RETRY_MS_MAX = 6 * HOUR_MS
const RETRY_MS_MIN = 5000
const SHORT_LIFE_MS = 10 * DAY_MS

/** What the cluster has noted about the renewal of one certificate. Times are milliseconds since the epoch. */
export interface RenewalRecord {
  /** Of the certificate that it is about. */
  readonly fingerprint: string
  /** When the cluster stored it; 0 if it was imported. */
  readonly issuedAt: number
  /** How many certificates in a row before it were renewed early because the CA said so. */
  readonly early: number
  /** When to ask the CA for renewal information. */
  readonly askAt: number
  /** When the CA wants it renewed. */
  readonly window?: { readonly start: number; readonly end: number }
}

type Dates = Pick<Certificate, 'notBefore' | 'notAfter'>

/** When to renew a certificate, in milliseconds since the epoch. Every node comes to the same time. */
export function renewAtOf(certificate: Certificate, renewal: RenewalRecord | undefined): number {
  const { notAfter, fingerprint } = certificate
  const { issuedAt = 0, early = 0, window } = renewal?.fingerprint === fingerprint ? renewal : {}
  // CAs date certificates back, some by more than half the life of a short one.
  const notBefore = Math.max(certificate.notBefore, issuedAt)
  const lifeMs = notAfter - notBefore
  if (window === undefined) return Math.floor(notAfter - lifeMs / (lifeMs < SHORT_LIFE_MS ? 2 : 3))
  const chance = Number.parseInt(fingerprint.slice(0, 8), 16) / 2 ** 32
  const advised = window.start + chance * (window.end - window.start)
  // A CA that wants every new certificate renewed at once must not get an order after each answer.
  const earliest = issuedAt + Math.min(lifeMs / 4, HOUR_MS * 4 ** early)
  return Math.floor(Math.min(Math.max(advised, earliest), closeToExpiryAt({ notBefore, notAfter })))
}

/** From when a certificate is renewed whatever the CA advises, and before all others: 9 of 90 days, or 40 of 120 seconds before its end. */
export function closeToExpiryAt({ notBefore, notAfter }: Dates): number {
  const lifeMs = notAfter - notBefore
  return notAfter - Math.max(lifeMs / 10, Math.min(lifeMs / 3, DAY_MS))
}

/** Whether a certificate is so short-lived or so close to its end that its renewal cannot queue behind others. */
export function isUrgent(certificate: Dates, nowMs: number): boolean {
  const { notAfter } = certificate
  return nowMs < notAfter && (notAfter - nowMs < DAY_MS || nowMs >= closeToExpiryAt(certificate))
}

/**
 * The pause after this many failures in a row: a minute, doubled up to six hours. Around the end of the certificate that is to be
 * replaced it is shorter, so that one with a life of minutes gets several attempts too.
 */
export function retryMs(failures: number, replaced: Dates | null, nowMs: number): number {
  const ms = backoffMs({ firstMs: MINUTE_MS, maxMs: RETRY_MS_MAX }, Math.max(failures - 1, 0))
  if (replaced === null) return ms
  const { notBefore, notAfter } = replaced
  return Math.ceil(
    Math.min(ms, Math.max(Math.abs(notAfter - nowMs) / 8, (notAfter - notBefore) / 500, RETRY_MS_MIN)),
  )
}
