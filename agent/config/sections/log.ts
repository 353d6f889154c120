import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { oneOf } from '../values.ts'

/** The settings below `log`. */
export const LOG_SETTINGS = {
  'log.level': {
    kind: oneOf(['fatal', 'error', 'warn', 'info', 'debug', 'trace']),
    default: 'info',
    flag: '--log-level',
    doc: 'Lowest severity that is logged.',
    reloadable: true,
    read: (config) => config.log.level,
  },
  'log.format': {
    kind: oneOf(['auto', 'json', 'pretty']),
    default: 'auto',
    flag: '--log-format',
    doc: 'Format of the log; auto = pretty on a terminal, JSON elsewhere.',
    read: (config) => config.log.format,
  },
} satisfies Section

/** The settings below `log` with their defaults. */
export function logConfig(given: Given): Config['log'] {
  const get = given.reader<typeof LOG_SETTINGS>()
  return { level: get('log.level') ?? 'info', format: get('log.format') ?? 'auto' }
}
