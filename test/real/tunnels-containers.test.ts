// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'traefik', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('who uses tunnels', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./docker/tunnel-scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
