// @long: run by `npm run test:long`

import t from 'tap'
import { Cluster } from './cluster.ts'
import { missingPrograms } from './dns-tools.ts'
import { faults, rights, secrets, signals } from './templates/following.ts'
import { PROGRAMS } from './templates/proxies.ts'
import { traffic } from './templates/traffic.ts'

t.setTimeout(300_000)
t.test('templates follow a cluster', { timeout: 300_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: { CONSTELLATION_HTTP_SOCKET: `${cluster.folder}/${name}.sock` },
  }))
  await cluster.start()
  await t.test('nginx, HAProxy and Caddy follow instances', { skip: missingPrograms(PROGRAMS) }, (t) =>
    traffic(t, cluster),
  )
  await t.test('edits, signals and kill -9', (t) => signals(t, cluster))
  await t.test('secrets', (t) => secrets(t, cluster))
  await t.test('a lost quorum, and an agent that comes back alone', (t) => faults(t, cluster))
  await t.test('tokens', (t) => rights(t, cluster))
})
