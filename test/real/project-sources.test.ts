// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'
import { LACKS_GIT } from './files/git-server.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const lacksCompose = !hasCompose && 'needs Compose 2 or later'
const reason = unavailable(['dockerd', 'containerd']) || lacksCompose || LACKS_GIT
if (reason) {
  const { default: t } = await import('tap')
  t.test('a project mounts and follows a source', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-sources/scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
