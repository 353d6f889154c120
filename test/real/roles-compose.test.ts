// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'docker-compose', 'redis-server', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the Compose file for Redis of the docs', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./roles/compose-scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
