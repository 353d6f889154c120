import { once } from 'node:events'
import { copyFileSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import type { Config, TlsConfig } from '../../../../agent/config/types.ts'
import { certificateFindings } from '../../../../agent/findings/rules/protection.ts'
import { HttpListeners } from '../../../../agent/process/listeners.ts'
import type { Peer } from '../../../../agent/security/access/caller.ts'
import { Https } from '../../../../agent/security/tls/https.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'
import { runInProcess } from '../../cli/run.ts'
import { CONFIG, dial, harness, readAll } from '../../http/harness.ts'
import { certificate, NO_OPENSSL, type PairFiles } from './openssl.ts'

const REQUEST = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'
const NEEDS = { skip: NO_OPENSSL }

async function serve(t: Test, settings: (root: PairFiles) => Partial<TlsConfig> = () => ({})) {
  const folder = tempDir(t)
  const root = certificate(folder, 'root')
  const files = certificate(folder, 'first', root)
  const tls: TlsConfig = {
    files,
    names: [],
    lifetimeMs: 0,
    listen: null,
    clientCaFile: null,
    clientAuth: 'required',
    clientRoles: {},
    ...settings(root),
  }
  const config = { ...CONFIG, tls, socket: join(folder, 'agent.sock') } satisfies Config
  const clock = { now: () => performance.now() * 1e6, wall: Date.now }
  const https = new Https(config, {
    ...clock,
    client: null as never,
    ring: null as never,
    log: pino({ level: 'silent' }),
    metrics: new Registry(),
  })
  const { app } = harness({ https })
  const peers: Peer[] = []
  app.access.vouch = (_socket, peer) => void peers.push(peer)
  const listeners = new HttpListeners({ ...config, connectionsMax: 64 }, { http: app, https })
  await https.start()
  const address = await listeners.open()
  t.teardown(() => listeners.close())
  const port = Number(https.address?.split(':')[1])
  const ca = readFileSync(root.cert)
  const open = async (client?: PairFiles, more: ConnectionOptions = {}): Promise<TLSSocket> => {
    const shown = client && { cert: readFileSync(client.cert), key: readFileSync(client.key) }
    const socket = connect({ host: '127.0.0.1', port, ca, ...shown, ...more })
    await once(socket, 'secureConnect')
    return socket
  }
  return { folder, root, files, config, https, listeners, address, port, peers, open }
}

async function ask(opening: TLSSocket | Promise<TLSSocket>): Promise<string> {
  const socket = await opening
  socket.write(REQUEST)
  return readAll(socket)
}

t.test('new files are served once they belong together, and open connections stay', NEEDS, async (t) => {
  const { folder, root, files, https, open } = await serve(t)
  const codes = (hours = 0) =>
    certificateFindings('n1', https.report(), Date.now() + hours * 3_600_000).map(({ code }) => code)
  const second = certificate(folder, 'second', root)
  copyFileSync(second.cert, files.cert)
  const before = await open()
  t.equal(before.getPeerCertificate().subject.CN, 'first')
  t.same(codes(), ['certificate-unreadable'])
  copyFileSync(second.key, files.key)
  const after = await open()
  t.equal(after.getPeerCertificate().subject.CN, 'second')
  for (const socket of [before, after]) t.match(await ask(socket), /^HTTP\/1.1 200/)
  t.same([0, 35, 37, 49, -1].map(codes), [
    [],
    [],
    ['certificate-expiring'],
    ['certificate-invalid'],
    ['certificate-invalid'],
  ])
})

t.test('plain HTTP is told to use HTTPS, unless HTTPS has a port of its own', NEEDS, async (t) => {
  const one = await serve(t)
  t.match(await readAll(await dial(one.port, REQUEST)), /^HTTP\/1.1 400.*use https/s)
  const two = await serve(t, () => ({ listen: { host: '127.0.0.1', port: 0 } }))
  t.equal((await fetch(`http://${two.address}/healthz`)).status, 200)
  t.match(await ask(two.open()), /^HTTP\/1.1 200/)
})

t.test('silent connections make room for clients, and do not hold up the stop', NEEDS, async (t) => {
  const { port, open, listeners } = await serve(t)
  const oldest = readAll(await dial(port, ''))
  const started = performance.now()
  for (let i = 0; i < 3; i++) await dial(port, '\x16')
  t.match(await ask(open()), /^HTTP\/1.1 200/)
  t.equal(await oldest, '')
  await listeners.close()
  t.ok(performance.now() - started < 9000, 'before the deadline of a handshake')
})

t.test('the names of a client certificate give roles, and other clients are refused', NEEDS, async (t) => {
  const clientRoles = { 'web.lan': 'reader', 'spiffe://home/web': 'writer', other: 'operator' }
  const { folder, root, open, peers } = await serve(t, (root) => ({ clientCaFile: root.cert, clientRoles }))
  const web = certificate(folder, 'constructor', root, 'DNS:web.lan,URI:spiffe://home/web')
  t.match(await ask(open(web)), /^HTTP\/1.1 200/)
  t.match(await ask(open(certificate(folder, 'other'))), /^HTTP\/1.1 403.*not accepted: .*SELF_SIGNED/s)
  const bare = await open()
  const ticket = once(bare, 'session')
  t.match(await ask(bare), /^HTTP\/1.1 403.*certificate is required/s)
  t.match(
    await ask(open(undefined, { session: (await ticket)[0] })),
    /^HTTP\/1.1 403/,
    'also in a resumed session',
  )
  t.same(peers, [{ name: 'cert:web.lan', roles: ['reader', 'writer'] }])
})

t.test('a client loses its connection with its role or its authority', NEEDS, async (t) => {
  const { folder, root, open, peers, https, config } = await serve(t, (root) => ({
    clientCaFile: root.cert,
    clientAuth: 'optional',
  }))
  const web = certificate(folder, 'web', root)
  const first = await open(web)
  await once(first, 'session')
  https.configure({ ...config, tls: { ...config.tls, clientRoles: { web: 'reader' } } })
  t.equal(await readAll(first), '')
  const second = await open(web)
  const [session] = await once(second, 'session')
  t.same(
    peers.map(({ roles }) => roles),
    [[], ['reader']],
  )
  certificate(folder, 'root')
  t.match(await ask(open()), /^HTTP\/1.1 200/, 'the certificate is optional')
  t.equal(await readAll(second), '')
  t.match(await ask(open(web, { session })), /^HTTP\/1.1 403/)
})

t.test('the unix socket is for its owner, and takes the place of nothing else', NEEDS, async (t) => {
  const { config, peers, listeners, https } = await serve(t)
  const { socket } = config
  const another = () => {
    const second = new HttpListeners(
      { ...config, connectionsMax: 64 },
      { http: harness().app, https: new Https(CONFIG, { metrics: new Registry() } as never) },
    )
    return second.open().finally(() => second.close())
  }
  t.equal(statSync(socket).mode & 0o777, 0o600)
  const { out } = await runInProcess(['tls', 'status'], { env: { CONSUL_HTTP_ADDR: `unix://${socket}` } })
  t.match(out, `address      ${https.address}\nsource       files\nsubject      CN=first`)
  t.match(peers, [{ isOperator: true }])
  await t.rejects(another(), /another process uses it; choose another with http.socket/)
  await listeners.close()
  t.notOk(existsSync(socket))
  writeFileSync(socket, 'mine')
  await t.rejects(another(), /is no socket/)
  t.equal(readFileSync(socket, 'utf8'), 'mine')
})

t.test(
  "commands speak HTTPS with options or Consul's variables, and say what is missing",
  NEEDS,
  async (t) => {
    const { folder, root, address } = await serve(t, (root) => ({ clientCaFile: root.cert }))
    const { cert, key } = certificate(folder, 'web', root)
    const all = {
      CONSUL_HTTP_ADDR: address,
      CONSUL_HTTP_SSL: 'true',
      CONSUL_CACERT: root.cert,
      CONSUL_CLIENT_CERT: cert,
      CONSUL_CLIENT_KEY: key,
    }
    const cases: readonly (readonly [Record<string, string>, number, RegExp])[] = [
      [{}, 0, /^$/],
      [{ CONSUL_CACERT: '', CONSUL_CAPATH: folder }, 0, /^$/],
      [{ CONSUL_CACERT: '', CONSUL_HTTP_SSL_VERIFY: 'false' }, 0, /^$/],
      [{ CONSUL_CACERT: '' }, 1, /unknown authority.*--ca-file/],
      [{ CONSTELLATION_CACERT: '/nowhere' }, 64, /CONSTELLATION_CACERT: .*no such file/],
      [{ CONSUL_TLS_SERVER_NAME: 'other' }, 1, /tls.names/],
      [{ CONSUL_HTTP_SSL: 'maybe' }, 64, /true or false/],
      [{ CONSTELLATION_HTTP_ADDR: address }, 1, /use https/],
      [{ CONSUL_CLIENT_KEY: '' }, 64, /needs both/],
      [{ CONSUL_CLIENT_KEY: root.key }, 64, /cannot be used/],
      [{ CONSUL_CLIENT_KEY: '', CONSUL_CLIENT_CERT: '' }, 1, /certificate is required/],
    ]
    for (const [env, code, err] of cases) {
      t.match(
        await runInProcess(['kv', 'put', 'a', '1'], { env: { ...all, ...env } }),
        { code, err },
        JSON.stringify(env),
      )
    }
    const flags = ['--http-addr', address, '--ca-file', root.cert, '--client-cert', cert, '--client-key', key]
    t.match(await runInProcess(['kv', 'get', 'a', ...flags]), { code: 0, out: '1' })
    const large = '0123456789'.repeat(40_000)
    await runInProcess(['kv', 'put', 'large', large, ...flags])
    t.ok((await runInProcess(['kv', 'get', 'large', ...flags])).out.trim() === large, 'many records of TLS')
  },
)

t.test('validate names what is wrong with the settings and their files', NEEDS, async (t) => {
  const folder = tempDir(t)
  for (const name of ['a', 'b']) certificate(folder, name)
  const cases = {
    'tls: { cert_file: a.pem, key_file: a.key, client_ca_file: b.pem, client_roles: { a.lan: r } }': /^$/,
    'tls: { cert_file: a.pem }': /:1: tls.cert_file: needs tls.key_file/,
    'tls: { cert_file: a.pem, key_file: b.key }': /b.key is not the key/,
    'tls: { cert_file: a.key, key_file: a.pem }': /a.key holds no complete PEM certificate/,
    'tls: { cert_file: c.pem, key_file: a.key }': /c.pem does not exist/,
    'tls: { client_ca_file: a.pem }': /needs tls.auto or tls.cert_file/,
    'tls: { auto: true }': /needs cluster.key_file/,
    'http: { socket: agent.sock }': /not an absolute path/,
    'audit: { to: journal, when_full: stop_writes }': /needs audit.to: file/,
  }
  for (const [yaml, err] of Object.entries(cases)) {
    writeFileSync(join(folder, 'c.yaml'), yaml)
    t.match(await runInProcess(['validate', join(folder, 'c.yaml')]), { err }, yaml)
  }
})
