import type { ImportRefusal, ImportRefusalCode } from './refusal.ts'

/** `skipped` is what needs no action, such as an older copy. `refused` makes the command fail. */
export const OUTCOMES = ['added', 'replaced', 'unchanged', 'skipped', 'refused'] as const

/** What an import did with one certificate, account or file. */
export interface ImportOutcome {
  readonly outcome: (typeof OUTCOMES)[number]
  /** The names of the certificate, or the CA of the account; empty for a whole file. */
  readonly subject: string
  /** Of a certificate that is in the cluster now. */
  readonly id: string | null
  /** Why it was skipped or refused. */
  readonly code: ImportRefusalCode | null
  readonly message: string
}

export function refusedOutcome(
  subject: string,
  { code, message }: ImportRefusal,
  isSkipped = false,
): ImportOutcome {
  return { outcome: isSkipped ? 'skipped' : 'refused', subject, id: null, code, message }
}
