import type { Feature } from '../../contract/feature.ts'
import { TRAEFIK_CODES } from './codes.ts'
import { traefikCommand } from './command.ts'
import { TRAEFIK_SETTINGS, type TraefikConfig } from './settings.ts'

/** The dynamic configuration for the HTTP provider of Traefik. */
export const TRAEFIK: Feature<TraefikConfig | null> = {
  name: 'traefik',
  settings: TRAEFIK_SETTINGS,
  codes: TRAEFIK_CODES,
  commands: [
    { group: 'Services', summary: 'Show, explain and check the routes for Traefik', build: traefikCommand },
  ],
  load: () => import('./part.ts'),
}
