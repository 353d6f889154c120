// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('guarded routers that a real Traefik drops', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./dropped-routers/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
