import type { KeyObject } from 'node:crypto'
import { DAY_MS } from '../../test-ca.ts'
import type { LimitTable } from './limits.ts'

/** A challenge at which the CA looks. */
export interface Look {
  readonly type: 'http-01' | 'dns-01'
  readonly name: string
  readonly token: string
  readonly keyAuthorization: string
}

/** What a certificate says. Times are milliseconds since the epoch. */
export interface Terms {
  readonly names: readonly string[]
  readonly key: KeyObject
  readonly notBefore: number
  readonly notAfter: number
}

/** How the fake behaves. A test may change all but `limits` while it runs. */
export interface Behaviour {
  /** Whether the CA finds the answer. It looks when it is told to, and again after `validationMs`. */
  sees: (look: Look) => boolean | Promise<boolean>
  validationMs: number
  /** From the request to finalize until the order is valid. With 0, the answer to that request says so. */
  issuanceMs: number
  lifetimeMs: number
  /** Lifetimes by the name of a profile. */
  profilesMs: Readonly<Record<string, number>>
  /** Of an order and its open authorizations. */
  orderLifetimeMs: number
  /** What it says about an order that is being processed, and about an authorization that is being validated. */
  pollAfterS: number | null
  /** Answers an open order for the same names in place of a new one. */
  reusesOrders: boolean
  /** Puts an authorization that is valid into a new order, for 30 days. */
  reusesAuthorizations: boolean
  listsOrders: boolean
  /** Shows `processing` for a challenge that is being validated, and refuses to be told twice. */
  showsProcessing: boolean
  /** The window for renewing a certificate; null for a CA without renewal information. */
  window: ((terms: Terms) => { readonly start: number; readonly end: number }) | null
  renewalInfoAfterS: number | null
  /** Key ids and their keys in base64url. With these it demands an external account. */
  externalAccounts: Readonly<Record<string, string>> | null
  /** The type of the problem with which it refuses to take an order for a name, or null. */
  rejects: (name: string) => string | null
  /** What it puts into a certificate, given what it should. */
  issues: (terms: Terms) => Terms
  readonly limits: Partial<LimitTable>
}

/** As Let's Encrypt documents it, without delays. */
export const LETS_ENCRYPT: Behaviour = {
  sees: () => true,
  validationMs: 0,
  issuanceMs: 0,
  lifetimeMs: 90 * DAY_MS,
  profilesMs: { classic: 90 * DAY_MS, tlsserver: 45 * DAY_MS, shortlived: 160 * 3_600_000 },
  orderLifetimeMs: 7 * DAY_MS,
  pollAfterS: 3,
  reusesOrders: true,
  reusesAuthorizations: true,
  listsOrders: false,
  showsProcessing: false,
  window({ notBefore, notAfter }) {
    const at = (share: number) => Math.round(notBefore + (notAfter - notBefore) * share)
    return { start: at(2 / 3 - 0.01), end: at(2 / 3 + 0.01) }
  },
  renewalInfoAfterS: 6 * 3600,
  externalAccounts: null,
  rejects: () => null,
  issues: (terms) => terms,
  limits: {},
}

/** Where Debian's pebble differs, but for its lack of limits. */
export const PEBBLE: Partial<Behaviour> = {
  issuanceMs: 1,
  profilesMs: {},
  pollAfterS: null,
  reusesOrders: false,
  reusesAuthorizations: false,
  listsOrders: true,
  showsProcessing: true,
  window: null,
}
