import type { KeyObject } from 'node:crypto'
import { keyWarning, writeKey } from './keys.ts'
import { ImportRefusal } from './refusal.ts'

/** An account at an ACME CA. The key is PEM (PKCS #8). */
export interface ImportedAccount {
  readonly url: string
  readonly key: string
}

/** Checks what can be checked without asking the CA. @throws ImportRefusal */
export function vetAccount(url: string, key: KeyObject | undefined): ImportedAccount {
  if (!isAccountUrl(url))
    throw new ImportRefusal(
      'unreadable',
      'the address of the account is no https URL; the cluster makes its own account',
    )
  if (key === undefined || keyWarning(key) !== null)
    throw new ImportRefusal(
      'unusable-key',
      'the key of the account is damaged or of an unusual type; the cluster makes its own account',
    )
  return { url, key: writeKey(key) }
}

/** What a message calls an account. */
export function accountName(url: string): string {
  return isAccountUrl(url) ? `account at ${new URL(url).host}` : 'account'
}

function isAccountUrl(url: string): boolean {
  return /^https:\/\/[^@/]+\/[!-~]*$/.test(url) && url.length <= 500 && URL.canParse(url)
}
