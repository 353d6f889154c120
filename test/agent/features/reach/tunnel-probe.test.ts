import { listenerSource } from '../../../../agent/features/reach/findings.ts'
import { tunnelProbes } from '../../../../agent/features/reach/tunnel-probe.ts'
import { hosts, serve } from '../../../providers/reach/hosts.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

t.test('status names a tunnel that leads to a closed port, and spares the others', async (t) => {
  const {
    all: [a, b],
    announce,
  } = await hosts(t, ['a', 'b'])
  const [open, closed] = [await serve(t, () => {}), await serve(t, () => {})]
  closed.server.close()
  await announce(b, 'web', { port: open.port })
  await announce(b, 'private', {
    port: closed.port,
    tags: ['constellation.tunnel=true', 'constellation.reach.nodes=c'],
  })
  const [all, some] = tunnelProbes('a', {
    catalog: a.catalog,
    dialer: a.reach.dialer,
    hasVisitors: () => true,
  })
  t.same(await all.probe(), [])
  await announce(b, 'db', { port: closed.port })
  const broken = [
    { code: 'tunnel-broken', node: 'b', service: 'db', detail: `nothing listens on its port ${closed.port}` },
  ]
  t.match(await all.probe(), broken)
  t.match(await some.probe(), broken)
  await b.mesh.stop()
  t.match((await all.probe()).at(-1), {
    service: 'web',
    detail: /^from a to its port \d+: its agent cannot be reached/,
  })
})

t.test('a listener that cannot bind is a finding until it can', async (t) => {
  const {
    all: [a],
  } = await hosts(t, ['a'])
  const { server, port } = await serve(t, () => {})
  const source = listenerSource('a', a.reach.listeners)
  a.reach.listeners.set('tunnels', new Map([[`127.0.0.1:${port}`, { service: 'web', receive: () => {} }]]))
  const found = await until(() => source.find()[0])
  t.match(found, { code: 'tunnel-port-taken', detail: `127.0.0.1:${port} (EADDRINUSE)` })
  server.close()
  await until(() => source.find().length === 0)
})
