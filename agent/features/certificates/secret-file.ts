import { join } from 'node:path'
import { decodeText } from '../../../runtime/encoding.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Config } from '../../config/types.ts'
import { CERTIFICATES_SETTINGS } from './settings.ts'

/** The header in which a request shows the secret that entitles it to private keys. */
export const SECRET_HEADER = 'X-Constellation-Certificates'

/** The file with that secret. */
export function secretFileOf(config: Config): string {
  return optionsOf(config, CERTIFICATES_SETTINGS).secretFile ?? join(config.dataDir, 'certificates.secret')
}

/** The secret in the bytes of that file. White space around it does not count. @throws Error if they hold none */
export function secretIn(bytes: Buffer): string {
  const secret = decodeText(bytes).trim()
  if (!/^[\x21-\x7e]{20,512}$/.test(secret))
    throw new Error('it must hold one word of 20 to 512 ASCII characters')
  return secret
}
