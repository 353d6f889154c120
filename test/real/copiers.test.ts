// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable([
  ...['dockerd', 'containerd', 'runc', BUSYBOX, 'btrfs', 'rsync', 'restic'],
  ...['python3', 'setfacl', 'setfattr', 'setcap', 'debugfs'],
])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('what each copier keeps', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./copiers/conformance.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
