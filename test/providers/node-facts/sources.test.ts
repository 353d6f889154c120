import type { RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import t from 'tap'
import { NameLookup } from '../../../discovery/health/probes/name-lookup.ts'
import type { ServerAddress } from '../../../providers/node-facts/get-text.ts'
import { networkSource } from '../../../providers/node-facts/network.ts'
import { tailscaleSource } from '../../../providers/node-facts/tailscale.ts'
import { warpSource } from '../../../providers/node-facts/warp.ts'
import { certificate } from '../../discovery/health/certificate.ts'
import { tempDir } from '../../discovery/temp-dir.ts'
import {
  listen,
  socksProxy,
  tailscaled,
  tailscaleStatus,
  trace,
  WITHOUT_CONTROL_PLANE,
  webServer,
} from './servers.ts'

const names = new NameLookup()
const patient = () => new AbortController().signal
const local = (port: number): ServerAddress => ({ host: '127.0.0.1', port })
const warp = (url: string, proxy: ServerAddress | null = null, signal = patient()) =>
  warpSource({ url, proxy, intervalMs: 1000 }, names).look(signal)

t.test('Tailscale is judged by its state, its key and its warnings', async (t) => {
  const fake = await tailscaled(t)
  const look = (status: string, socket = fake.socket) => {
    fake.status = status
    return tailscaleSource({ socket, intervalMs: 1000 }, () => Date.parse('2030-01-01')).look(patient())
  }
  const well = { status: 'passing', addresses: ['100.64.0.7', 'fd7a:115c:a1e0::7'], output: 'online' }
  const withKey = (KeyExpiry: string) => look(tailscaleStatus({}, { KeyExpiry }))
  t.strictSame(await look(tailscaleStatus()), well)
  t.strictSame(await look(tailscaleStatus({ Self: null })), well)
  t.strictSame(await withKey('0001-01-01T00:00:00Z'), well)
  t.strictSame(await withKey('2030-01-15T01:00:00+01:00'), { ...well, expires: '2030-01-15T00:00:00.000Z' })
  t.has(await withKey('2030-01-14T23:59:59Z'), { status: 'warning', output: 'online; its key expires soon' })
  t.match(await withKey('2029-12-31T00:00:00Z'), { status: 'critical', output: 'has expired' })
  t.has(await look(tailscaleStatus({}, { Expired: true })), { status: 'critical' })
  t.has(await look(tailscaleStatus({ Health: ['no DNS'] })), { status: 'warning', output: 'online; no DNS' })
  t.strictSame(
    await look(tailscaleStatus({ BackendState: 'NeedsLogin', AuthURL: 'secret', Health: ['secret'] })),
    {
      status: 'critical',
      addresses: [],
      output: 'it is logged out: run tailscale up',
    },
  )
  await t.rejects(look(tailscaleStatus({ BackendState: 'Starting' })), /state Starting/)
  t.strictSame(await look(WITHOUT_CONTROL_PLANE), {
    ...well,
    status: 'warning',
    output: 'it does not reach its coordination server; known peers stay reachable',
  })
  t.has(await look(tailscaleStatus({}, { Online: false, Expired: true })), { status: 'critical' })
  await t.rejects(look(tailscaleStatus({}, { TailscaleIPs: ['x'] })), /no address/)
  await t.rejects(look('{"AuthURL":secret'), /^the answer is no status of tailscaled$/)
  await t.rejects(look('', `${fake.socket}.gone`), /cannot ask tailscaled: connect ENOENT/)
})

t.test('WARP works only if a whole trace says so', async (t) => {
  const fake = await webServer(t, '')
  const elsewhere = await webServer(t, trace('on'))
  const look = (answer: string | RequestListener) => {
    fake.answer = answer
    return warp(fake.url)
  }
  t.strictSame(await look(trace('on')), { status: 'passing', addresses: ['198.51.100.9'], output: 'warp=on' })
  t.has(await look(trace('plus').replaceAll('\n', '\r\n')), {
    status: 'passing',
    addresses: ['198.51.100.9'],
  })
  t.has(await look(trace('off')), { status: 'critical' })
  await t.rejects(look(trace('only')), /no line warp=/)
  await t.rejects(look(trace('on').padEnd(2 ** 20 + 1)), /larger than 1 MiB/)
  await t.rejects(
    look((_, to) => to.writeHead(302, { Location: elsewhere.url }).end()),
    /status 302/,
  )
  await t.rejects(
    look((_, to) => to.write(trace('on'), () => to.destroy())),
    /aborted/,
  )
  await t.rejects(
    look((_, to) => to.writeHead(101, { Connection: 'Upgrade', Upgrade: 'x' }).end()),
    /cannot ask/,
  )
})

t.test('a look ends with its signal, wherever it waits', async (t) => {
  for (const stage of ['head', 'body', 'tls', 'proxy']) {
    const abort = new AbortController()
    const server = createServer((socket) =>
      socket.once('data', () => {
        if (stage === 'body') socket.write(`HTTP/1.0 200 OK\r\n\r\n${trace('on')}`)
        setImmediate(() => setImmediate(() => abort.abort(new Error('too late'))))
      }),
    )
    const port = await listen(t, server)
    const url = `${stage === 'tls' ? 'https' : 'http'}://127.0.0.1:${port}/`
    await t.rejects(warp(url, stage === 'proxy' ? local(port) : null, abort.signal), /too late/, stage)
  }
})

t.test('the certificate of the trace is verified, also behind a proxy', async (t) => {
  const pair = certificate(tempDir(t), 'DNS:trace.example')
  if (pair === null) return void t.pass('certificates', { skip: 'openssl is missing' })
  const port = await listen(
    t,
    createHttpsServer(pair, (_, response) => response.end(trace('on'))),
  )
  const proxy = local(await socksProxy(t))
  await t.rejects(warp(`https://trace.example:${port}/`, proxy), /self-signed/)
  const trusted = getCACertificates()
  t.teardown(() => setDefaultCACertificates(trusted))
  setDefaultCACertificates([pair.cert])
  t.has(await warp(`https://trace.example:${port}/`, proxy), { status: 'passing' })
  await t.rejects(warp(`https://127.0.0.1:${port}/`), /does not match/)
  await t.rejects(warp(`https://other.example:${port}/`, proxy), /HostUnreachable/)
})

t.test('a network needs an address, and an answer of its check', async (t) => {
  const interfaces = () => [
    { name: 'eth0', address: '192.168.1.5' },
    { name: 'eth0', address: 'fd00::5' },
    { name: 'wg0', address: 'fe80::1' },
  ]
  const look = (where: string, check: ServerAddress | null = null) =>
    networkSource({ name: 'lan', where, check }, { interfaces, names }).look(patient())
  t.strictSame((await look('eth0'))?.addresses, ['192.168.1.5', 'fd00::5'])
  t.strictSame((await look('192.168.1.1/24'))?.addresses, ['192.168.1.5'])
  t.strictSame((await look('fd00::/8'))?.addresses, ['fd00::5'])
  for (const where of ['wg0', 'eth1', '192.168.2.0/24'])
    t.match(await look(where), { status: 'critical', output: where })
  const server = createServer()
  const check = local(await listen(t, server))
  t.has(await look('eth0', check), { status: 'passing' })
  server.close()
  await t.rejects(look('eth0', check), /ECONNREFUSED/)
})
