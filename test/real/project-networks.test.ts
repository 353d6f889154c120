// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'docker', 'iptables', 'nft', 'nsenter', COMPOSE]
await playInOwnNamespace(programs, async () => {
  const { default: t } = await import('tap')
  const { scenario } = await import('./project-networks/scenario.ts')
  t.setTimeout(900_000)
  t.test('networks span a server and two hosts behind NAT', { timeout: 890_000 }, scenario)
})
