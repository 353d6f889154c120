// @long: run by `npm run test:long`

import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const compose = await findCompose(AbortSignal.timeout(30_000))
const skip =
  unavailable(['docker', 'dockerd', 'containerd', 'btrfs', 'rsync']) ??
  (compose === null && 'needs Compose 2 or later')
if (skip) (await import('tap')).default.test('folders that users move and copy', { skip }, () => {})
else if (isInOwnNamespace()) await import('./moved-folders/standby.ts')
else process.exitCode = await enterOwnNamespace()
