// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'
import { lacksCommit } from './upgrade/old-release.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'btrfs', 'rsync', 'restic']) ??
  (hasCompose ? lacksCommit('7058a409') : 'needs Compose 2 or later')
if (reason) {
  const { default: t } = await import('tap')
  t.test('projects that were moved, restored or pooled survive the upgrade', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  const { upgradeProjectsOf } = await import('./upgrade/project-data.ts')
  upgradeProjectsOf('7058a409')
} else {
  process.exitCode = await enterOwnNamespace()
}
