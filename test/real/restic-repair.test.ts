// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'restic', 'sshd'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('a damaged repository is repaired', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./restic/repair.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
