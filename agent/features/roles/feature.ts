import type { Feature } from '../../contract/feature.ts'
import { ROLES_CODES } from './codes.ts'
import { rolesCommand } from './command.ts'
import { ROLES_SETTINGS, type RolesOptions } from './settings.ts'

/** Which copy of a database is the primary, and the forming of replica sets. */
export const ROLES: Feature<RolesOptions> = {
  name: 'roles',
  settings: ROLES_SETTINGS,
  codes: ROLES_CODES,
  commands: [
    { group: 'Services', summary: 'Show which copy of a database is the primary', build: rolesCommand },
  ],
  load: () => import('./part.ts'),
}
