import type { Feature } from '../../contract/feature.ts'
import { certificatesCommand } from './cli/command.ts'
import { CERTIFICATE_CODES } from './codes.ts'
import { CERTIFICATES_SETTINGS, type CertificatesOptions } from './settings.ts'

/** Certificates that every Traefik of the cluster serves: imported, or ordered from an ACME CA. */
export const CERTIFICATES: Feature<CertificatesOptions> = {
  name: 'certificates',
  settings: CERTIFICATES_SETTINGS,
  codes: CERTIFICATE_CODES,
  commands: [
    {
      group: 'Services',
      summary: 'List, import, order and export certificates for Traefik',
      isDaily: true,
      build: certificatesCommand,
    },
  ],
  load: () => import('./part.ts'),
}
