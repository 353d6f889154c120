// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

// An agent looks for its Traefik at port 443, which is nobody else's in a network of its own.
const reason = unavailable(['traefik'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('what real Traefiks serve', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./certificates/health-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
