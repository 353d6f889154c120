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
  'access.keep_secrets': setting(
    flag(),
    'false',
    'Keep the secrets of new tokens, encrypted with the cluster key, and show them to callers with `acl:write`, as Consul does.',
    'keepsSecrets',
    { class: 'cluster', reloadable: true },
  ),
}
