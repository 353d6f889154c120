import type { Feature } from '../../contract/feature.ts'
import { certificatesCommand } from './cli/command.ts'
import { DNS_01_CODES } from './dns-01/codes.ts'
import { HEALTH_CODES } from './health/codes.ts'
import { HTTP_01_CODES } from './http-01/codes.ts'
import { ORDERING_CODES } from './ordering/codes.ts'
import { CERTIFICATES_SETTINGS, type CertificatesOptions } from './settings.ts'

/** Certificates that every Traefik of the cluster serves: imported, or ordered from an ACME CA. */
export const CERTIFICATES: Feature<CertificatesOptions> = {
  name: 'certificates',
  settings: CERTIFICATES_SETTINGS,
  codes: { ...ORDERING_CODES, ...HTTP_01_CODES, ...DNS_01_CODES, ...HEALTH_CODES },
  commands: [
    {
      group: 'Services',
      summary: 'List, import, order and export certificates for Traefik',
      build: certificatesCommand,
    },
  ],
  load: () => import('./part.ts'),
}
