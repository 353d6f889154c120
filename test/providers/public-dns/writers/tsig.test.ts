import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import t, { type Test } from 'tap'
import { DnsConnection } from '../../../../providers/public-dns/rfc2136/connection.ts'
import { parseKeyFile } from '../../../../providers/public-dns/rfc2136/key-file.ts'
import { uint } from '../../../../providers/public-dns/rfc2136/wire.ts'
import { KEY_FILE, type Part, signedAnswers, soa } from '../servers/signed-answers.ts'
import { ZONE } from '../servers/test-zone.ts'
import { at, ONE, signal } from './steps.ts'

const key = parseKeyFile(KEY_FILE, 'tsig.key')
const EDGE: Part = { answers: [soa(1)] }
const UNSIGNED: Part = { answers: [{ name: at('app'), type: 'A', data: ONE }], isUnsigned: true }
const NOTHING = { prerequisites: [], edits: [] }

async function answering(
  t: Test,
  parts: readonly Part[],
  onTheWay = (messages: Buffer[]) => messages,
): Promise<DnsConnection> {
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', (request: Buffer) => {
      const messages = onTheWay(signedAnswers(request.subarray(2), parts))
      socket.end(Buffer.concat(messages.flatMap((message) => [uint(message.length), message])))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const connection = new DnsConnection(
    { zone: ZONE, apex: ZONE, server: { host: '127.0.0.1', port }, timeoutMs: 30_000, key },
    signal,
  )
  t.teardown(() => {
    connection.close()
    server.close()
  })
  return connection
}

t.test('a later signature proves up to 99 unsigned messages', async (t) => {
  const parts = [EDGE, ...Array(99).fill(UNSIGNED), {}, UNSIGNED, EDGE]
  t.equal((await (await answering(t, parts)).transfer())?.length, 101)
  await t.rejects(
    (await answering(t, parts, (messages) => messages.toSpliced(5, 1))).transfer(),
    /signature is wrong/,
  )
  await t.rejects((await answering(t, parts.toSpliced(100, 1))).transfer(), /not signed/)
})

t.test('an answer that proves nothing is an error', async (t) => {
  for (const [parts, message] of [
    [[{ ...EDGE, isUnsigned: true }, EDGE], /it is not signed/],
    [[EDGE, { ...EDGE, isUnsigned: true }], /end is not signed/],
    [[EDGE, { answers: [soa(2)] }], /does not end as it began/],
    [[EDGE, { ...EDGE, rcode: 5, isUnsigned: true }], /does not end as it began/],
  ] as const) {
    await t.rejects((await answering(t, parts)).transfer(), { code: 'DNS_UNAVAILABLE', message })
  }
  await t.rejects((await answering(t, [{ isUnsigned: true }])).update(NOTHING, null), /not signed/)
})

t.test('Knot answers BADKEY for a right that a good key lacks', async (t) => {
  const connection = await answering(t, [{ rcode: 9, tsigError: 17 }])
  t.equal(await connection.transfer(), null)
  t.equal(await connection.update(NOTHING, null), 'NOTAUTH')
  await t.rejects(connection.query(ZONE, 'SOA'), { step: 'credentials' })
})

t.test('PowerDNS answers a bare NOTAUTH for a wrong secret', async (t) => {
  await t.rejects((await answering(t, [{ rcode: 9, isUnsigned: true }])).query(ZONE, 'SOA'), {
    step: 'credentials',
  })
})

t.test('key files as people keep them', async (t) => {
  const edited =
    '# a "note\r\nkey Agent. { /* key "old" */ secret "ab// cd+/"; // new\r\nalgorithm "HMAC-SHA256"; };'
  t.strictSame(parseKeyFile(edited, 'tsig.key'), key)
  for (const [text, why] of [
    ['ab//cd+/', /exactly one key/],
    [KEY_FILE.replace('agent', 'a..b'), /key name/],
    [KEY_FILE.replace('hmac-sha256', 'gss-tsig'), /known algorithm/],
    [KEY_FILE.replace('cd', '!!'), /in base64/],
  ] as const) {
    t.throws(() => parseKeyFile(text, 'tsig.key'), why)
  }
})
