import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { flag } from '../values.ts'

/** The settings below `access`. */
export const ACCESS_SETTINGS = {
  'access.required': {
    kind: flag(),
    default: 'false',
    doc: 'This node denies by default from its first start, also before `constellation access enable` and while it cannot reach its cluster.',
    read: (config) => config.access.required,
  },
} satisfies Section

/** The settings below `access` with their defaults. */
export function accessConfig(given: Given): Config['access'] {
  return { required: given.reader<typeof ACCESS_SETTINGS>()('access.required') ?? false }
}
