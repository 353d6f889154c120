// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'btrfs', 'rsync', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('pools in the trash, on real disks', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./trash/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
