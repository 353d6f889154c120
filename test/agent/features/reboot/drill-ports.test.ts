import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { portTargetsOf, probePort } from '../../../../agent/features/reboot/drill/ports.ts'
import { Probes } from '../../../../agent/features/reboot/drill/probes.ts'
import { planLines } from '../../../../agent/features/reboot/drill/text.ts'

const PORT = {
  name: 'port',
  project: 'shop',
  host: '127.0.0.1',
  protocol: 'tcp',
  isDns: false,
  whyUnreachable: null,
}

async function serving(t: Test, serve: (socket: Socket) => void) {
  const server = createServer((socket) => serve(socket.on('error', () => {}))).listen(0, PORT.host)
  t.teardown(() => server.close())
  await once(server, 'listening')
  return { ...PORT, port: server.address().port }
}

t.test('an accepted connection alone is no answer', async (t) => {
  const probed = async (serve: (socket: Socket) => void) => probePort(await serving(t, serve))
  t.equal(await probed((socket) => socket.write('SSH-2.0\r\n')), null)
  t.equal(await probed((socket) => socket.resume()), null, 'a server may wait for the client')
  t.equal(await probed((socket) => socket.resetAndDestroy()), 'ECONNRESET')
  t.equal(await probed((socket) => socket.end()), 'closed without an answer')
})

t.test('of UDP ports, only DNS is probed', async (t) => {
  const server = createSocket('udp4', (message, from) => server.send(message, from.port, from.address))
  await once(server.bind(0, PORT.host), 'listening')
  const dns = { ...PORT, protocol: 'udp', isDns: true, port: server.address().port }
  t.equal(await probePort(dns), null)
  await once(server.close(), 'close')
  t.equal(await probePort(dns), 'ECONNREFUSED')
  const [ofDns, ofOther] = portTargetsOf([dns, { ...dns, isDns: false }])
  t.equal(ofDns.whyNotProbed, null)
  t.match(ofOther.whyNotProbed, /speaks only DNS/)
})

t.test('a port that stops answering after the baseline is down', async (t) => {
  const over = new AbortController()
  let connections = 0
  const port = await serving(t, (socket) => {
    if (++connections === 1) socket.end('220\r\n')
    else socket.resetAndDestroy()
    if (connections === 3) over.abort()
  })
  const probes = new Probes(portTargetsOf([port]), { address: null })
  await probes.takeBaseline(over.signal)
  await probes.run(over.signal)
  t.ok(probes.active[0].tally.isDown)
})

t.test('the plan names each port with its address', async (t) => {
  const routes = [
    { name: 'http://git/', whyNotProbed: null },
    { name: '192.0.2.53:53/udp', protocol: 'udp', whyNotProbed: null },
  ]
  const plan = {
    node: 'n1',
    from: 'n2',
    address: '192.0.2.50',
    leases: [],
    moving: [],
    dependents: [],
    routes,
  }
  t.match(
    planLines(plan, [], 40).join('\n'),
    '1 route at 192.0.2.50\n  ports that n2 probes: 192.0.2.53:53/udp',
  )
})
