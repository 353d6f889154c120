// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

const reason = unavailable(['iptables-nft', 'nsenter'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the address of a project in the kernel', { skip: reason }, () => {})
} else if (isInOwnNamespace()) {
  await import('./forwarding/own-address.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
