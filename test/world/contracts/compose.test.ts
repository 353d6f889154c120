// @long
import { findCompose } from '../../../providers/projects/runner/plan/compose-program.ts'
import { BUSYBOX } from '../../real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'runc', BUSYBOX]) ?? (hasCompose ? null : 'needs Compose')
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the fake of Compose, beside the real one', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./compose/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
