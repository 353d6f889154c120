import type { FeatureSettings } from '../../config/feature-settings.ts'
import { settingsOf, unset } from '../../config/setting.ts'
import { path } from '../../config/values.ts'

/** The settings below `providers.roles`. */
export interface RolesOptions {
  readonly loginDir: string | null
}

const setting = settingsOf((options: RolesOptions) => options)
const TABLE = {
  'providers.roles.login_dir': setting(
    path(),
    unset(),
    'Folder with the logins of databases, each in a file with the name of its service.',
    'loginDir',
    { reloadable: true },
  ),
}

/** Logins belong to the node, so that no password is in the replicated state. */
export const ROLES_SETTINGS: FeatureSettings<RolesOptions> = {
  table: TABLE,
  read: (given) => given.fields(TABLE),
}
