import { settingsOf } from '../setting.ts'
import { host, list, listenAddress } from '../values.ts'

const setting = settingsOf((config) => config.http)

/** The settings below `http`. */
export const HTTP_SETTINGS = {
  'http.listen': setting(listenAddress(), '127.0.0.1:8500', 'Address of the HTTP API.', 'listen', {
    flag: '--http',
  }),
  'http.hosts': setting(
    list(host()),
    '[]',
    'Public names under which clients reach the HTTP API, such as that of a proxy. Private names and addresses need no entry. Web pages of these hosts may change everything.',
    'hosts',
    { reloadable: true },
  ),
}
