// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { BUSYBOX } from './docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'runc', BUSYBOX]) ?? (hasCompose ? null : 'needs Compose')
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the copies of projects, with a real engine and Compose', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-runner/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
