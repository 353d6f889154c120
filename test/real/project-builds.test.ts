// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'docker', 'docker-registry', 'htpasswd']) ??
  (hasCompose ? null : 'needs Compose 2 or later')
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('deploy --build with real engines', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-builds/scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
