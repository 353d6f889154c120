import type { FindingKind } from '../../findings/catalog.ts'
import { DNS_01_CODES } from './dns-01/codes.ts'
import { HEALTH_CODES } from './health/codes.ts'
import { HTTP_01_CODES } from './http-01/codes.ts'
import { ORDERING_CODES } from './ordering/codes.ts'

/** All findings about certificates, by code. */
export const CERTIFICATE_CODES: Readonly<Record<string, FindingKind>> = {
  ...ORDERING_CODES,
  ...HTTP_01_CODES,
  ...DNS_01_CODES,
  ...HEALTH_CODES,
}
