// @long
import { BUSYBOX } from '../../real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'docker', BUSYBOX])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the fake command docker does what the real one does', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./docker-command/scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
