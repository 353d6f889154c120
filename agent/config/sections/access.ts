import { settingsOf } from '../setting.ts'
import { flag } from '../values.ts'

const setting = settingsOf((config) => config.access)

/** The settings below `access`. */
export const ACCESS_SETTINGS = {
  'access.required': setting(
    flag(),
    'false',
    'This node denies by default from its first start, also before `constellation access enable` and while it cannot reach its cluster.',
    'required',
  ),
}
