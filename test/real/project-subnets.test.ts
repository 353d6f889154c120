// @long: run by `npm run test:long`

import { COMPOSE, playInOwnNamespace } from './docker/own-namespace.ts'

const programs = ['dockerd', 'containerd', 'docker', 'iptables', 'nft', 'nsenter', COMPOSE]
await playInOwnNamespace(programs, async () => {
  const { default: t } = await import('tap')
  const { subnets } = await import('./project-networks/subnets.ts')
  t.setTimeout(900_000)
  t.test('projects keep their declared subnets on three hosts', { timeout: 890_000 }, subnets)
})
