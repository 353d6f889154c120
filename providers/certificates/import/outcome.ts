import type { Refusal, RefusalCode } from './refusal.ts'

/** `skipped` is what needs no action, such as an older copy. `refused` makes the command fail. */
export const OUTCOMES = ['added', 'replaced', 'unchanged', 'skipped', 'refused'] as const

/** What an import did with one certificate, account or file. */
export interface Outcome {
  readonly outcome: (typeof OUTCOMES)[number]
  /** The names of the certificate, or the CA of the account; empty for a whole file. */
  readonly subject: string
  /** Of a certificate that is in the cluster now. */
  readonly id: string | null
  /** Why it was skipped or refused. */
  readonly code: RefusalCode | null
  readonly message: string
}

export function refusedOutcome(subject: string, { code, message }: Refusal, isSkipped = false): Outcome {
  return { outcome: isSkipped ? 'skipped' : 'refused', subject, id: null, code, message }
}
