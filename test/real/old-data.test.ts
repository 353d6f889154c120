// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const compose = await findCompose(AbortSignal.timeout(30_000))
const skip =
  unavailable(['docker', 'dockerd', 'containerd', 'btrfs', 'rsync']) ??
  (compose === null && 'needs Compose 2 or later')
if (skip) (await import('tap')).default.test('the old data of projects', { skip }, () => {})
else if (isInOwnNamespace()) await import('./old-data/scenarios.ts')
else process.exitCode = await enterOwnNamespace()
