import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import t from 'tap'
import { parseAddress } from '../../../../discovery/mesh/address.ts'
import { payVisit } from '../../../../discovery/mesh/guests/pay-visit.ts'
import { probe } from '../../../../discovery/mesh/guests/probe.ts'
import { Keyring } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { KEY, makeNode, metric, type TestScope } from '../cluster.ts'

const OURS = { clusterName: 'home', keys: new Keyring([KEY]) }

async function serve(t: TestScope, onSocket: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => onSocket(socket.on('error', () => {}).resume()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('a probe tells who answers, and connects nobody', async (t) => {
  const { mesh, events, metrics } = await makeNode(t, t.testdir())
  await mesh.start()
  const address = mesh.advertise
  const seen = { peer: mesh.id, seenAs: '127.0.0.1' }
  t.has(await mesh.probe({ address, peer: mesh.id }), { ...seen, outcome: 'ok' })
  const keys = new Keyring([randomBytes(32)])
  t.same(await probe({ address }, { ...OURS, keys }), { ...seen, outcome: 'other_key' })
  t.same(await probe({ address }, { clusterName: 'work', keys }), { ...seen, outcome: 'other_cluster' })
  t.equal(await metric(metrics, 'constellation_mesh_refused_total', { reason: 'handshake' }), 0)
  const renamed = await probe({ address }, { ...OURS, clusterName: 'work' })
  t.has(renamed, { outcome: 'other_cluster', clusterName: 'home' })
  t.has(await probe({ address, peer: 'another' }, OURS), { ...seen, outcome: 'other_identity' })
  t.same(events, [])
  await mesh.stop()
  t.same(await probe({ address }, OURS), { outcome: 'refused' })
})

t.test('a probe tells what stands in the way', async (t) => {
  const { mesh } = await makeNode(t, t.testdir())
  await mesh.start()
  const narrow = await serve(t, (socket) => {
    const onward = connect(parseAddress(mesh.advertise)).on('error', () => {})
    socket.on('close', () => onward.destroy()).pipe(onward)
    onward.on('data', (chunk) => (chunk.length > 1400 ? onward.pause() : socket.write(chunk)))
  })
  const addresses = [
    narrow,
    await serve(t, () => {}),
    await serve(t, (socket) => socket.end('SSH-2.0-x\r\n')),
    await serve(t, (socket) => socket.write('\x13/multistream/1.0.0\n\x03na\n')),
    'no address',
  ]
  const results = await Promise.all(addresses.map((address) => probe({ address }, OURS)))
  t.same(
    results.map(({ outcome }) => outcome),
    ['large_lost', 'no_agent', 'no_agent', 'older_release', 'unreachable'],
  )
})

t.test('a guest that has proved nothing may send little, and only for a known purpose', async (t) => {
  const { mesh } = await makeNode(t, t.testdir())
  await mesh.start()
  const say = (purpose: string, proof: string): Promise<unknown> =>
    payVisit({ address: mesh.advertise, purpose, timeoutMs: 10_000 }, (visit) => {
      visit.send({ proof })
      return visit.receive()
    })
  await t.resolves(say('probe', 'x'))
  await t.rejects(say('probe', 'x'.repeat(5000)), { code: 'MSH_CLOSED' })
  await t.rejects(say('other', 'x'), { code: 'MSH_CLOSED' })
})
