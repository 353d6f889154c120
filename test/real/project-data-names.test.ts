// @long: run by `npm run test:long`

import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the names of data in real Docker engines', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-data/naming.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
