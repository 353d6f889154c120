// @long

import { BUSYBOX } from '../../real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'btrfs', 'rsync', 'mkfs.ext4', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the pools of the world do as real ones do', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./pools/comparison.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
