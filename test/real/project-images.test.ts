// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['dockerd', 'docker', 'containerd', 'docker-registry', 'htpasswd'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the images of projects, with real engines and a registry', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./project-images/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
