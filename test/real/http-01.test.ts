// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik', 'pebble', 'nft', 'nsenter'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('orders by HTTP-01 through a real Traefik', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./certificates/http-01/order-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
