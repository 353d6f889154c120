// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'containerd', 'runc', 'restic', 'python3'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('restic on a real Docker engine', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./restic/round-trip.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
