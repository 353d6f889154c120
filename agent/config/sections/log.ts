import { settingsOf } from '../setting.ts'
import { oneOf } from '../values.ts'

const setting = settingsOf((config) => config.log)

/** The settings below `log`. */
export const LOG_SETTINGS = {
  'log.level': setting(
    oneOf(['fatal', 'error', 'warn', 'info', 'debug', 'trace']),
    'info',
    'Lowest severity that is logged.',
    'level',
    { reloadable: true, flag: '--log-level' },
  ),
  'log.format': setting(
    oneOf(['auto', 'json', 'pretty']),
    'auto',
    'Format of the log; auto = pretty on a terminal, JSON elsewhere.',
    'format',
    { flag: '--log-format' },
  ),
}
