import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { host, list, listenAddress } from '../values.ts'

/** The settings below `http`. */
export const HTTP_SETTINGS = {
  'http.listen': {
    kind: listenAddress(),
    default: '127.0.0.1:8500',
    flag: '--http',
    doc: 'Address of the HTTP API.',
    read: (config) => config.http.listen,
  },
  'http.hosts': {
    kind: list(host()),
    default: '[]',
    doc: 'Public names under which clients reach the HTTP API, such as that of a proxy. Private names and addresses need no entry. Web pages of these hosts may change everything.',
    reloadable: true,
    read: (config) => config.http.hosts,
  },
} satisfies Section

/** The settings below `http` with their defaults. */
export function httpConfig(given: Given): Config['http'] {
  const get = given.reader<typeof HTTP_SETTINGS>()
  return { listen: get('http.listen') ?? { host: '127.0.0.1', port: 8500 }, hosts: get('http.hosts') ?? [] }
}
