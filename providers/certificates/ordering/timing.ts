import { backoffMs } from '../../../runtime/backoff.ts'
import type { Certificate } from '../certificate.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
/** The longest pause after a failure. */
export const RETRY_MS_MAX = 6 * HOUR_MS
const RETRY_MS_MIN = 5000
const SHORT_LIFE_MS = 10 * DAY_MS

/** The stored renewal state of one certificate. Times are milliseconds since the epoch. */
export interface RenewalRecord {
  /** The fingerprint of the certificate. The record is ignored for another certificate with the same id. */
  readonly fingerprint: string
  /** When the cluster stored the certificate; 0 if it was imported. */
  readonly issuedAt: number
  /** How many of the certificate's predecessors in a row were renewed early on the CA's advice. */
  readonly early: number
  /** When to ask the CA for renewal information. */
  readonly askAt: number
  /** The renewal window that the CA has suggested. */
  readonly window?: { readonly start: number; readonly end: number }
}

type Dates = Pick<Certificate, 'notBefore' | 'notAfter'>

/**
 * Computes when to renew a certificate, in milliseconds since the epoch. The position within the CA's window is derived from the
 * fingerprint, so every node computes the same time.
 */
export function renewAtOf(certificate: Certificate, renewal: RenewalRecord | undefined): number {
  const { notAfter, fingerprint } = certificate
  const { issuedAt = 0, early = 0, window } = renewal?.fingerprint === fingerprint ? renewal : {}
  // CAs backdate certificates, some by more than half the lifetime of a short-lived certificate.
  const notBefore = Math.max(certificate.notBefore, issuedAt)
  const lifeMs = notAfter - notBefore
  if (window === undefined) return Math.floor(notAfter - lifeMs / (lifeMs < SHORT_LIFE_MS ? 2 : 3))
  const chance = Number.parseInt(fingerprint.slice(0, 8), 16) / 2 ** 32
  const advised = window.start + chance * (window.end - window.start)
  // Back off if the CA advises renewing every new certificate immediately, which would otherwise cause an endless series of
  // orders.
  const earliest = issuedAt + Math.min(lifeMs / 4, HOUR_MS * 4 ** early)
  return Math.floor(Math.min(Math.max(advised, earliest), closeToExpiryAt({ notBefore, notAfter })))
}

/**
 * Returns the time from which a renewal is urgent, whatever the CA advises. For example, that is 9 days before a 90-day
 * certificate expires, and 40 seconds before a 120-second certificate expires.
 */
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
 * Returns the backoff after this many failures in a row: one minute, doubling up to six hours. The backoff is shorter around the
 * expiry of `replaced`, so that even a certificate that lives for minutes has several attempts.
 */
export function retryMs(failures: number, replaced: Dates | null, nowMs: number): number {
  const ms = backoffMs({ firstMs: MINUTE_MS, maxMs: RETRY_MS_MAX }, Math.max(failures - 1, 0))
  if (replaced === null) return ms
  const { notBefore, notAfter } = replaced
  return Math.ceil(
    Math.min(ms, Math.max(Math.abs(notAfter - nowMs) / 8, (notAfter - notBefore) / 500, RETRY_MS_MIN)),
  )
}
