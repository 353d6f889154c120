// @long

import { BUSYBOX } from '../../real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'docker-registry', 'htpasswd', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the engine of the world does as Docker does', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./docker/comparison.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
