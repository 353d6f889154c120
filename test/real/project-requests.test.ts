// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = [
  'dockerd',
  'containerd',
  'docker',
  'iptables',
  'nft',
  'nsenter',
  'traefik',
  'curl',
  'ab',
  COMPOSE,
]
await playInOwnNamespace(programs, async () => {
  const { default: t } = await import('tap')
  const { scenario } = await import('./project-requests/scenario.ts')
  t.setTimeout(900_000)
  t.test('the requests of three Traefiks', { timeout: 890_000 }, scenario)
})
