import { hash } from 'node:crypto'
import type { KeyType } from '../acme/keys.ts'
import type { ExternalAccount } from '../acme/types.ts'
import type { OrderProblem } from './status.ts'

/** The settings of ordering, with the contents of the files that they name. */
export interface OrderSettings {
  readonly email: string
  readonly directory: string
  readonly stagingDirectory: string | null
  /** The root certificates, in PEM, that verify the CA's HTTPS server; null for the public roots. */
  readonly roots: string | null
  readonly externalAccount: ExternalAccount | null
  readonly profile: string | null
  readonly keyType: KeyType
  readonly challenge: 'auto' | 'http' | 'dns'
  /** Why this node cannot order, such as a file that it cannot read. */
  readonly problem: OrderProblem | null
}

/** Hashes the settings, so that a record can detect a change of a setting or a file without storing any secret. */
export function digestOf(settings: OrderSettings): string {
  const { problem, ...rest } = settings
  return hash('sha256', JSON.stringify([rest, problem?.code])).slice(0, 16)
}
