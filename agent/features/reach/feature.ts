import type { Feature } from '../../contract/feature.ts'
import { REACH_CODES } from './codes.ts'
import { REACH_SETTINGS, type ReachConfig } from './settings.ts'

/** Tunnels to ports that other hosts cannot reach, and one address for each service that asks for it. */
export const REACH: Feature<ReachConfig> = {
  name: 'reach',
  settings: REACH_SETTINGS,
  codes: REACH_CODES,
  load: () => import('./part.ts'),
}
