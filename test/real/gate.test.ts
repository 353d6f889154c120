// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik', 'git', 'curl'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the gate behind a real Traefik', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./gate/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
