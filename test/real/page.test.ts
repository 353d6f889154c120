// @long: run by `npm run test:long`

import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

// The browser asks for addresses on the internet by itself, and from a network of its own it reaches none.
const reason = unavailable(['chromium'])
if (reason !== null) {
  const { default: t } = await import('tap')
  t.test('the page in Chromium', { skip: `${reason} (Debian package chromium)` }, () => {})
} else if (isInOwnNamespace()) {
  await import('./page/scenarios.ts')
} else {
  process.exitCode = await enterOwnNamespace()
}
