import { join } from 'node:path'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Config } from '../../config/types.ts'
import { CERTIFICATES_SETTINGS } from './settings.ts'

/** The header in which a request shows the secret that entitles it to private keys. */
export const SECRET_HEADER = 'X-Constellation-Certificates'

/** The file with that secret. White space around it does not count. */
export function secretFileOf(config: Config): string {
  return optionsOf(config, CERTIFICATES_SETTINGS).secretFile ?? join(config.dataDir, 'certificates.secret')
}
