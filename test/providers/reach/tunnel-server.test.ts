import { PassThrough } from 'node:stream'
import t from 'tap'
import { TunnelServer } from '../../../providers/reach/tunnels/tunnel-server.ts'
import { record, service } from '../../discovery/catalog/fixtures.ts'

t.test('a node that is taken off the list while its connection is being made gets a reset', async (t) => {
  const tunnels = [{ containerPort: 80, address: '127.64.0.1', port: 8513, why: 'nat' }]
  let nodes = 'n2'
  let resets = 0
  const splice = { reset: () => resets++, ended: new Promise(() => {}) }
  const tunnelServer = new TunnelServer({
    local: {
      record: () =>
        record('n1', 1, [service('db', { tunnels, tags: [`constellation.reach.nodes=${nodes}`] })]),
    },
    membership: { get: (name) => ({ name }) },
    connector: { connect: async () => ({ join: () => splice }) },
  } as never)
  const connect = () =>
    tunnelServer.connect(
      { service: service('db').name, id: 'db', port: 80 },
      'n2',
      new AbortController().signal,
    )
  const [early, late] = [await connect(), await connect()]
  early.join(new PassThrough())
  t.equal(resets, 0)
  nodes = 'n3'
  tunnelServer.review()
  t.equal(resets, 1)
  late.join(new PassThrough())
  t.equal(resets, 2)
})

t.test('an instance is idle only if all ways to it are tunnels without a connection', async (t) => {
  const tunnels = [{ containerPort: 80, address: '127.64.0.1', port: 8513, why: 'unpublished' }]
  const hidden = { containerPort: 80, problem: 'it is not published' }
  const services = new Map([
    ['web', { ...service('web'), tunnels, endpoints: [hidden] }],
    ['both', { ...service('both'), tunnels, endpoints: [hidden, { containerPort: 81 }] }],
  ])
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  const tunnelServer = new TunnelServer({
    local: { record: () => ({ name: 'n1', services }) },
    membership: { get: (name) => ({ name }) },
    connector: { connect: async () => ({ join: () => ({ ended }) }) },
  } as never)
  const request = { service: service('web').name, id: 'web', port: 80 }
  const upstream = await tunnelServer.connect(request, 'n2', new AbortController().signal)
  upstream.join(new PassThrough())
  t.notOk(tunnelServer.isIdle('web'))
  end()
  await ended
  t.same(
    ['web', 'both', 'unknown'].filter((id) => tunnelServer.isIdle(id)),
    ['web'],
  )
})
