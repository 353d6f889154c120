// @long

import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the shell of the world supervises a command as the real one does', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./helpers/supervisor.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
