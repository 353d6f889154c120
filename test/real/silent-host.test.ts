// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik', 'nft'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('a visitor while a host is silent', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./retries/silence-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
