// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const reason =
  unavailable(['dockerd', 'containerd', 'runc', 'pg_dumpall', 'mariadbd', 'mariadb-dump', 'sqlite3']) ??
  (hasCompose ? null : 'needs Compose')
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the recipes for dumps, with real databases', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-runner/databases.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
