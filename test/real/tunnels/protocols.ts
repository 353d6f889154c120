import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import * as grpc from '@grpc/grpc-js'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import { ask } from '../http.ts'
import { echo, receive, send } from './bytes.ts'
import type { Scene } from './scene.ts'
import { startService } from './service.ts'
import type { Scenario } from './streams.ts'
import { answerWebSocket } from './web-socket.ts'

const WEB = 8000
const SECURE = 8443
const API = 8080

/** Starts a Traefik on `front`, and waits until it has the router and the service of this name. */
async function startTraefik(t: Test, { front }: Scene, kind: 'http' | 'tcp', name: string): Promise<void> {
  const child = front.spawn(
    [
      ...['traefik', '--global.checkNewVersion=false', '--api.insecure'],
      ...Object.entries({ web: WEB, secure: SECURE, traefik: API }).map(
        ([key, port]) => `--entryPoints.${key}.address=127.0.0.1:${port}`,
      ),
      `--providers.http.endpoint=http://${front.site.host}:${front.site.ports.http}/api/v1/traefik`,
      '--providers.http.pollInterval=50ms',
      '--providers.providersThrottleDuration=50ms',
    ],
    'ignore',
  )
  t.teardown(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit')
  })
  const router = async () => (await ask(API, `/api/${kind}/routers/${name}@http`)).text
  await until(async () => (await router()).includes('"status":"enabled"'), { why: router })
}

function routed(name: string, rule: string): readonly string[] {
  return [
    'traefik.enable=true',
    `traefik.http.routers.${name}.rule=${rule}`,
    `traefik.http.routers.${name}.entrypoints=web`,
  ]
}

/** What a visitor speaks with a service behind a real Traefik and a tunnel. */
export const PROTOCOL_SCENARIOS: Readonly<Record<string, Scenario>> = {
  async 'a WebSocket carries messages both ways, and closes with its code'(t, scene, { smallBytes }) {
    const web = createServer().on('upgrade', answerWebSocket)
    await startService(t, scene, {
      name: 'chat',
      tags: routed('chat', 'Path(`/chat`)'),
      serve: (socket) => web.emit('connection', socket),
    })
    await startTraefik(t, scene, 'http', 'chat')
    const socket = new WebSocket(`ws://127.0.0.1:${WEB}/chat`)
    t.equal((await once(socket, 'message'))[0].data, 'welcome')
    for (const text of ['one', 'x'.repeat(smallBytes)]) {
      socket.send(text)
      t.ok((await once(socket, 'message'))[0].data === text, `${text.length} bytes come back`)
    }
    socket.close(4001)
    const [{ code, wasClean }] = await once(socket, 'close')
    t.same({ code, wasClean }, { code: 4001, wasClean: true })
  },

  async 'a gRPC call streams both ways, and gets its status'(t, scene) {
    const method = { path: '/test.Echo/Shout', requestStream: true, responseStream: true }
    const [write, read] = [(text: string) => Buffer.from(text), String]
    const codecs = {
      requestSerialize: write,
      responseSerialize: write,
      requestDeserialize: read,
      responseDeserialize: read,
    }
    const server = new grpc.Server()
    server.addService(
      { shout: { ...method, ...codecs } },
      {
        shout(call: grpc.ServerDuplexStream<string, string>) {
          call.on('data', (text: string) => call.write(text.toUpperCase()))
          call.on('end', () => call.emit('error', { code: grpc.status.NOT_FOUND, details: 'no more' }))
        },
      },
    )
    const injector = server.createConnectionInjector(grpc.ServerCredentials.createInsecure())
    t.teardown(() => server.forceShutdown())
    const tags = [
      ...routed('calls', 'PathPrefix(`/test.Echo`)'),
      'traefik.http.services.calls.loadbalancer.server.scheme=h2c',
    ]
    await startService(t, scene, {
      name: 'calls',
      tags,
      serve: (socket) => injector.injectConnection(socket),
    })
    await startTraefik(t, scene, 'http', 'calls')
    const client = new grpc.Client(`127.0.0.1:${WEB}`, grpc.credentials.createInsecure(), {
      'grpc.enable_http_proxy': 0,
    })
    t.teardown(() => client.close())
    const call = client.makeBidiStreamRequest(method.path, write, read)
    for (const text of ['one', 'two']) {
      call.write(text)
      t.same(await once(call, 'data'), [text.toUpperCase()])
    }
    t.match((await once(call.end(), 'error'))[0], { code: grpc.status.NOT_FOUND, details: 'no more' })
  },

  async 'TLS passes from the visitor to the server'(t, scene, { smallBytes }) {
    const [keyFile, certFile] = [join(scene.folder, 'vault.key'), join(scene.folder, 'vault.pem')]
    scene.front.run(
      `openssl req -x509 -newkey ed25519 -nodes -days 2 -subj /CN=vault.example -keyout '${keyFile}' -out '${certFile}' 2>&1`,
    )
    const cert = readFileSync(certFile)
    const server = createTlsServer({ key: readFileSync(keyFile), cert }, (socket) =>
      echo(socket.on('error', () => {})),
    )
    const router = 'traefik.tcp.routers.vault'
    const tags = [
      'traefik.enable=true',
      `${router}.rule=HostSNI(\`vault.example\`)`,
      `${router}.entrypoints=secure`,
      `${router}.tls.passthrough=true`,
    ]
    await startService(t, scene, {
      name: 'vault',
      tags,
      serve: (socket) => server.emit('connection', socket),
    })
    await startTraefik(t, scene, 'tcp', 'vault')
    const socket = connectTls({ host: '127.0.0.1', port: SECURE, servername: 'vault.example', ca: cert })
    t.teardown(() => void socket.destroy())
    await once(socket, 'secureConnect')
    const received = receive(socket)
    // Traefik ends a connection 100 ms after the first FIN, so the client waits for its echo.
    const sent = await send(socket, smallBytes, () => until(() => socket.bytesRead >= smallBytes))
    t.same(await received, sent)
  },
}
