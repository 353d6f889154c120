import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { path } from '../values.ts'

/** The settings below `providers.files`. */
export const FILES_SETTINGS = {
  'providers.files.directory': {
    kind: path(),
    default: 'none: services are registered through the API only',
    doc: 'Folder of YAML or JSON files. The services in them are registered with this node and follow every change of the files.',
    read: (config) => config.providers.files?.directory ?? null,
  },
} satisfies Section

/** The folder of service files; null if there is none. */
export function filesConfig(given: Given): Config['providers']['files'] {
  const directory = given.reader<typeof FILES_SETTINGS>()('providers.files.directory')
  return directory === undefined ? null : { directory }
}
