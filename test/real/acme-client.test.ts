// @long
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { decode, encode, type RecordType } from 'dns-packet'
import t, { type Test } from 'tap'
import { messagesOf, withLength } from '../../discovery/dns/transport.ts'
import { AcmeClient } from '../../providers/certificates/acme/client.ts'
import { dnsDigest } from '../../providers/certificates/acme/keys.ts'
import {
  bindsAccounts,
  conforms,
  EXTERNAL_ACCOUNTS,
  PROFILE,
} from '../providers/certificates/acme/conformance.ts'
import { failureOf, type Publish, signal } from '../providers/certificates/acme/customer.ts'
import { lacksPebble, startPebble } from './certificates/pebble.ts'
import { reservePorts } from './ports.ts'

/** A name server that points every name at loopback, and a web server there. Both show what is published. */
async function startSite(t: Test): Promise<{ dnsServer: string; httpPort: number; publish: Publish }> {
  const ports = reservePorts()
  const [dnsPort, httpPort] = [await ports.next(), await ports.next()]
  const published = new Map<string, string>()
  const answerTo = (message: Buffer): Buffer => {
    const { id, questions = [] } = decode(message)
    const answers = questions.flatMap(({ name, type }) => {
      const data = ({ A: '127.0.0.1', TXT: published.get(name) } as Partial<Record<RecordType, string>>)[type]
      return data === undefined ? [] : [{ name, type: type as 'A', data }]
    })
    return encode({ id, type: 'response', questions, answers })
  }
  const udp = createSocket('udp4', (message, { port, address }) => udp.send(answerTo(message), port, address))
  const tcp = createTcpServer(async (socket) => {
    socket.on('error', () => {})
    for await (const message of messagesOf(socket)) return void socket.write(withLength(answerTo(message)))
  })
  const web = createServer(({ url = '' }, response) => response.end(published.get(url)))
  const servers = [
    udp.bind(dnsPort, '127.0.0.1'),
    tcp.listen(dnsPort, '127.0.0.1'),
    web.listen(httpPort, '127.0.0.1'),
  ]
  await Promise.all(servers.map((server) => once(server, 'listening')))
  t.teardown(() => {
    for (const server of servers) server.close()
    ports.release()
  })
  const publish: Publish = ({ type, token }, name, keyAuthorization) =>
    type === 'dns-01'
      ? published.set(`_acme-challenge.${name}`, dnsDigest(keyAuthorization))
      : published.set(`/.well-known/acme-challenge/${token}`, keyAuthorization)
  return { dnsServer: `127.0.0.1:${dnsPort}`, httpPort, publish }
}

t.test('the client orders from pebble', { skip: lacksPebble, timeout: 120_000 }, async (t) => {
  const { publish, ...site } = await startSite(t)
  const pebble = await startPebble({ ...site, profilesS: { [PROFILE.name]: PROFILE.lifetimeS } })
  t.teardown(pebble.stop)
  const { directoryUrl, serverRoot: roots, root } = pebble
  await conforms(t, { client: new AcmeClient({ directoryUrl, roots }), root, publish })
  t.match(await failureOf(new AcmeClient({ directoryUrl }).directory(signal)), { code: 'ACME_UNTRUSTED' })
})

t.test('pebble binds an account to a customer', { skip: lacksPebble, timeout: 120_000 }, async (t) => {
  const {
    directoryUrl,
    serverRoot: roots,
    stop,
  } = await startPebble({ dnsServer: null, externalAccounts: EXTERNAL_ACCOUNTS })
  t.teardown(stop)
  await bindsAccounts(t, new AcmeClient({ directoryUrl, roots }))
})
