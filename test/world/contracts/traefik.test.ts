// @long
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../real/docker/own-namespace.ts'

const reason = unavailable(['traefik'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the fake Traefik does what the real one does', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./traefik/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
