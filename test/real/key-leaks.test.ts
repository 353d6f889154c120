// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['traefik'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('private keys stand nowhere in clear text', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./key-leaks/scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
