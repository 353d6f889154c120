import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clientTls } from '../../agent/cli/client-tls.ts'
import { readClientCa, readKeyPair } from '../../agent/config/certificate-files.ts'
import { checkKeyFile } from '../../agent/config/key-file.ts'
import { readHeadersFile } from '../../agent/telemetry/tracing/headers-file.ts'
import {
  generateClusterKey,
  parseClusterKey,
  readClusterKey,
} from '../../discovery/mesh/handshake/cluster-key.ts'
import { readSecretFile } from '../../providers/public-dns/writing/secret-file.ts'
import { runInProcess, stubAgent } from './cli/run.ts'
import { certificate, NO_OPENSSL } from './security/tls/openssl.ts'

const FORMS: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16 of PowerShell': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'UTF-16 without a mark, big end first': (text) => Buffer.from(text, 'utf16le').swap16(),
  'lines that end with CR': (text) => Buffer.from(text.replaceAll('\n', '\r')),
  // Only remarks have letters outside ASCII.
  'Windows-1252': (text) => Buffer.from(text, 'latin1'),
}
const folder = t.testdir({ authorities: { '.DS_Store': Buffer.of(0, 0, 0, 1, 0xff) } })
const pair = NO_OPENSSL ? { cert: '', key: '' } : certificate(folder, 'n1')

for (const [form, encode] of Object.entries(FORMS)) {
  const saved = (name: string, text: string): string => {
    writeFileSync(join(folder, name), encode(text), { mode: 0o600 })
    return join(folder, name)
  }

  t.test(`${form}: keys and secrets`, async (t) => {
    const key = generateClusterKey()
    const file = saved('key', `${key}\n`)
    const agent = await stubAgent({})
    t.teardown(() => agent.close())
    await runInProcess(['keyring', 'install', file, '--http-addr', agent.address])
    t.match(agent.seen.at(-1)?.body ?? '', key)
    t.doesNotThrow(() => checkKeyFile(file))
    t.strictSame(await readClusterKey(file), parseClusterKey(key))
    t.equal(await readSecretFile(file), key)
  })

  t.test(`${form}: an invitation is found in a file and in standard input`, async (t) => {
    const text = 'Für dich:\n  sudo constellation join cstjoin9_abc\n'
    t.match((await runInProcess(['join', saved('invitation', text)])).err, 'of a newer release')
    t.match((await runInProcess(['join', '-'], { input: encode(text) })).err, 'of a newer release')
  })

  t.test(`${form}: headers for a collector`, async (t) => {
    t.strictSame(readHeadersFile(saved('headers', '# für alle\nA: 1\nB: 2\n')), { A: '1', B: '2' })
  })

  t.test(`${form}: PEM`, { skip: NO_OPENSSL }, async (t) => {
    const pem = readFileSync(pair.cert, 'utf8')
    const cert = saved('authorities/cert', `subject=Müller\n${pem}`)
    const key = saved('private', readFileSync(pair.key, 'utf8'))
    const flags = { caFile: join(folder, 'authorities'), clientCert: cert, clientKey: key }
    t.doesNotThrow(() => clientTls(flags, {}, true).options())
    t.strictSame(readKeyPair({ cert, key }), readKeyPair(pair))
    t.equal(readClientCa(cert), pem)
  })
}

t.test('an encoding that is not read is named', async (t) => {
  const file = join(folder, 'wide')
  writeFileSync(file, Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0), { mode: 0o600 })
  const named = /UTF-32 text; save the file as UTF-8/
  for (const read of [checkKeyFile, readClientCa, readHeadersFile]) t.throws(() => read(file), named)
  t.throws(() => clientTls({ caFile: file }, {}, true).options(), named)
  for (const read of [readClusterKey, readSecretFile]) await t.rejects(read(file), named)
  t.match(await runInProcess(['join', file]), { code: 64, err: named })
})
