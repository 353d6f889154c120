// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'iptables', 'traefik', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('a visitor while containers stop and start', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./retries/container-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
