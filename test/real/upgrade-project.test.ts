// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'
import { lacksCommit } from './upgrade/old-release.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd']) ??
  (hasCompose ? lacksCommit('d00ce293') : 'needs Compose 2 or later')
if (reason) {
  const { default: t } = await import('tap')
  t.test('the container of a project survives the upgrade of its agent', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./upgrade/project.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
