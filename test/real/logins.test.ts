// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'traefik']) ?? (hasCompose ? null : 'needs Compose 2 or later')
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('a login stands before a route', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./logins/scenario.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
