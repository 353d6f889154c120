import type { Feature } from '../../contract/feature.ts'
import { CERTIFICATES_SETTINGS, type CertificatesOptions } from './settings.ts'

/** Certificates that every Traefik of the cluster serves: imported, or ordered from an ACME CA. */
export const CERTIFICATES: Feature<CertificatesOptions> = {
  name: 'certificates',
  settings: CERTIFICATES_SETTINGS,
  codes: {},
  load: () => import('./part.ts'),
}
