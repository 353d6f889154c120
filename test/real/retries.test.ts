// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik', 'nft', 'python3', 'openssl'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('retries in a real Traefik', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./retries/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
