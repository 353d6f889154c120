// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['iptables-nft', 'iptables-legacy', 'nft', 'ss', 'nsenter', 'python3'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('forwarded ports in the kernel', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./forwarding/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
