// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik', 'pebble'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the routers of HTTP-01 in a real Traefik', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./certificates/http-01/routers-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
