// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

// An agent looks for its Traefik at port 443, which is nobody else's in a network of its own.
await playInOwnNamespace(['traefik', 'pebble'], async () => {
  const { default: t } = await import('tap')
  const { agentsWithoutCertificates } = await import('./certificates/health-releases.ts')
  const { trials } = await import('./certificates/health-trials.ts')
  const options = { timeout: 120_000 }
  t.setTimeout(240_000)
  t.test('agents that cannot hand out certificates', options, agentsWithoutCertificates)
  t.test('trials', options, trials)
})
