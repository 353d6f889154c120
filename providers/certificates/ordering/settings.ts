import { hash } from 'node:crypto'
import type { KeyType } from '../acme/keys.ts'
import type { ExternalAccount } from '../acme/types.ts'
import type { OrderProblem } from './status.ts'

/** How to order, with the content of the files that the settings name. */
export interface OrderSettings {
  readonly email: string
  readonly directory: string
  readonly stagingDirectory: string | null
  /** PEM: what the CA's own server is checked against; null for the public roots. */
  readonly roots: string | null
  readonly externalAccount: ExternalAccount | null
  readonly profile: string | null
  readonly keyType: KeyType
  readonly challenge: 'auto' | 'http' | 'dns'
  /** Why this node cannot order, such as a file that it cannot read. */
  readonly problem: OrderProblem | null
}

/** Differs once a setting or a file has changed. Nothing can be read from it. */
export function digestOf(settings: OrderSettings): string {
  const { problem, ...rest } = settings
  return hash('sha256', JSON.stringify([rest, problem?.code])).slice(0, 16)
}
