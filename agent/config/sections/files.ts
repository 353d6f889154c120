import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { path } from '../values.ts'

const setting = settingsOf((config) => config.providers.files)

/** The settings below `providers.files`. */
export const FILES_SETTINGS = {
  'providers.files.directory': setting(
    path(),
    unset('none: services are registered through the API only'),
    'Folder of YAML or JSON files. The services in them are registered with this node and follow every change of the files.',
    'directory',
  ),
}

/** The folder of service files; null if there is none. */
export function filesConfig(given: Given): Config['providers']['files'] {
  const { directory } = given.fields(FILES_SETTINGS)
  return directory === null ? null : { directory }
}
