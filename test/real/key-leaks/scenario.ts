import { createPrivateKey, generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { stringify } from 'yaml'
import { SECRET_HEADER } from '../../../agent/features/certificates/secret-file.ts'
import { staticConfig } from '../../../agent/features/traefik/setup/static-config.ts'
import { readCopies } from '../../../agent/security/secrets/copies-file.ts'
import { kindOf } from '../../../agent/security/secrets/names.ts'
import { unseal } from '../../../agent/security/secrets/seal.ts'
import { isOlder } from '../../../providers/traefik/syntax/schema-node.ts'
import { FakeCa, lostRequest } from '../../providers/certificates/acme/fake-ca/fake-ca.ts'
import { makeCa } from '../../providers/certificates/test-ca.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { runCli } from '../cli.ts'
import { Cluster } from '../cluster.ts'
import { runCommand, startCommand } from '../command.ts'
import { ask } from '../http.ts'
import { register, startApp } from '../polls/site.ts'
import { RELEASE } from '../traefik-release.ts'
import { piecesOf, piecesOfKey, secretsIn } from './search.ts'

const base64 = (data: string | Buffer): string => Buffer.from(data).toString('base64')
const issuer = makeCa()
const decoy = issuer.issue(['decoy.example.com']).key

t.test('the search finds a key in every form', async (t) => {
  const key = createPrivateKey(decoy)
  const der = key.export({ type: 'pkcs8', format: 'der' })
  const forms = {
    pem: decoy,
    sec1: key.export({ type: 'sec1', format: 'pem' }),
    jwk: JSON.stringify(key.export({ format: 'jwk' })),
    der,
    'base64 of DER after a word': `key${base64(der)}`,
    'base64 of PEM': base64(decoy),
    'JSON in JSON': JSON.stringify(JSON.stringify({ decoy })),
    'base64 of JSON in an archive': gzipSync(base64(JSON.stringify({ decoy }))),
    hex: der.toString('hex'),
    'a Buffer as JSON': JSON.stringify(Buffer.from(decoy)),
  }
  const secrets = { decoy: piecesOfKey(decoy), other: piecesOfKey(issuer.issue(['a.example.com']).key) }
  for (const [form, data] of Object.entries(forms))
    t.strictSame(secretsIn(Buffer.from(data), secrets), ['decoy'], form)
})

t.test('private keys stand nowhere in clear text', { timeout: 170_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const file = (name: string, text?: string): string => {
    const path = join(cluster.folder, name)
    if (text !== undefined) writeFileSync(path, text, { mode: 0o600 })
    return path
  }
  const eabKey = randomBytes(32)
  const ca = new FakeCa({ externalAccounts: { customer: eabKey.toString('base64url') } })
  const { serverRoot, close } = await ca.listen()
  t.teardown(close)
  const traces: Buffer[] = []
  const collector = createServer(async (request, response) => {
    traces.push(await buffer(request))
    response.end()
  })
  await once(collector.listen(4318, '127.0.0.1'), 'listening')
  t.teardown(() => void collector.close().closeAllConnections())
  const env = {
    CONSTELLATION_LOG_LEVEL: 'trace',
    CONSTELLATION_TRACING_ENDPOINT: 'http://127.0.0.1:4318',
    CONSTELLATION_CERTIFICATES_DIRECTORY: ca.directoryUrl,
    CONSTELLATION_CERTIFICATES_CA_FILE: file('directory.pem', serverRoot),
    CONSTELLATION_CERTIFICATES_EAB_KEY_ID: 'customer',
    CONSTELLATION_CERTIFICATES_EAB_KEY_FILE: file('eab.key', eabKey.toString('base64url')),
  }
  await cluster.addFounders(['n1', 'n2'], () => ({ env }))
  await cluster.start()
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const token = (await runCli(n1, ['access', 'enable'])).out.trim()
  n1.secret = n2.secret = token
  const said: string[] = []
  const cli = async (...args: string[]) => {
    const { code, out, err } = await runCli(n2, [...args, '--token-file', file('token', token)])
    said.push(out, err)
    return { code, out, err }
  }
  const must = async (...args: string[]) =>
    t.match(await cli(...args), { code: 0 }, args.slice(0, 2).join(' '))

  const secretOf = ({ dataDir }: AgentProcess) =>
    readFileSync(join(dataDir, 'certificates.secret'), 'utf8').trim()
  const access = {
    origin: `http://127.0.0.1:${n1.ports.http}`,
    secret: token,
    certificatesSecret: secretOf(n1),
  }
  const talkative = { log: { level: 'TRACE' }, accessLog: {}, api: { insecure: true } }
  const configuration = file('traefik.yml', stringify({ ...staticConfig(access), ...talkative }))
  const traefik = startCommand('traefik', ['--configFile', configuration], { timeoutMs: 170_000 })
  t.teardown(() => traefik.signal('SIGKILL'))
  const serves = (name: string, root: string) => {
    const flags = ['-sf', '--cacert', file('root.pem', root), '--resolve', `${name}:443:127.0.0.1`]
    return until(async () => (await runCommand('curl', [...flags, `https://${name}/`])).code === 0, {
      within: 60_000,
      why: async () => [`Traefik serves ${name}`, await cli('certificates', 'list'), await cli('status')],
    })
  }
  const app = await startApp(t, cluster)
  const route = (name: string, label: string) => {
    const labels = [`rule=Host(\`${name}.example.com\`)`, label].map(
      (each) => `traefik.http.routers.${name}.${each}`,
    )
    return register(n1, name, app, { Tags: ['traefik.enable=true', ...labels] })
  }

  // Traefik would log a key that stands before its certificate.
  const [pem, old, refused] = ['pem', 'old', 'refused'].map((name) => issuer.issue([`${name}.example.com`]))
  if (!pem || !old || !refused) return
  await must('certificates', 'import', file('combined.pem', pem.key + pem.chain))
  const oldAccount = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey
  const resolver = {
    Account: {
      PrivateKey: base64(oldAccount.export({ type: 'pkcs1', format: 'der' })),
      Registration: { uri: 'https://127.0.0.1:1/account/1' },
    },
    Certificates: [
      { domain: { main: 'old.example.com' }, certificate: base64(old.chain), key: base64(old.key) },
    ],
  }
  await must('certificates', 'import', file('acme.json', JSON.stringify({ resolver })))
  for (const text of [
    refused.key + pem.chain,
    refused.key.replace('END', 'EN'),
    `{"key":"${base64(refused.key)}"`,
  ]) {
    t.not((await cli('certificates', 'import', file('bad', text))).code, 0, 'a bad file is refused')
    const headers = { 'x-consul-token': token, 'content-type': 'application/json' }
    said.push((await n2.ask('/api/v1/certificates/import', { method: 'POST', headers, body: text })).text)
  }
  await Promise.all([route('pem', 'tls=true'), route('old', 'tls=true')])
  await serves('pem.example.com', issuer.root)
  await serves('old.example.com', issuer.root)

  await must('settings', 'set', 'certificates.email', 'you@example.com')
  await route('ordered', 'tls.certresolver=constellation')
  await serves('ordered.example.com', ca.root)
  await must(
    'certificates',
    'export',
    'ordered.example.com',
    '--cert-file',
    file('exported'),
    '--key-file',
    file('exported'),
    '--secret-file',
    join(n2.dataDir, 'certificates.secret'),
  )
  ca.failNext('finalize', lostRequest, 1000)
  await route('pending', 'tls.certresolver=constellation')
  await until(() => ca.asked('finalize').length > 1, { within: 60_000 })

  const clusterKey = Buffer.from(readFileSync(cluster.keyFile, 'utf8'), 'base64')
  const stored = await until(async () => {
    const copies = [...((await readCopies(n1.dataDir)) ?? [])]
    return copies.some(([name]) => name === 'acme-pending/pending.example.com') && copies
  })
  const keys = Object.fromEntries(
    stored.map(([name, sealed]) => [
      name,
      piecesOfKey(unseal(kindOf(name), sealed, [clusterKey])?.text ?? ''),
    ]),
  )
  t.strictSame(
    Object.keys(keys).sort(),
    [
      'acme-account/https://127.0.0.1:1',
      `acme-account/${new URL(ca.directoryUrl).origin}`,
      'acme-pending/pending.example.com',
      ...['old', 'ordered', 'pem'].map((name) => `certificate/${name}.example.com`),
    ].sort(),
    'the search knows imported, ordered, pending and account keys',
  )
  const secrets = {
    ...keys,
    refused: piecesOfKey(refused.key),
    decoy: piecesOfKey(decoy),
    eab: piecesOf(eabKey),
    'secret of n1': piecesOf(Buffer.from(secretOf(n1))),
    'secret of n2': piecesOf(Buffer.from(secretOf(n2))),
  }
  const found = (data: string | Buffer) => secretsIn(Buffer.from(data), secrets).sort()

  // The decoy goes where the keys go, but unsealed. Wherever it is expected below, the search could have seen a key.
  await n1.put('decoy', decoy)
  const keyed = await n1.ask('/api/v1/traefik', {
    headers: { 'x-consul-token': token, [SECRET_HEADER]: secretOf(n1) },
  })
  t.strictSame(
    found(keyed.text),
    Object.keys(keys)
      .filter((name) => name.startsWith('certificate/'))
      .sort(),
  )
  t.strictSame(found(readFileSync(file('exported'))), ['certificate/ordered.example.com'])

  for (const args of [
    ['certificates', 'list', '--json'],
    ['status', '--json'],
    ['doctor'],
    ['audit', '--json'],
    ['traefik', 'explain'],
  ])
    await cli(...args)
  await must('debug', '--interval', '1s', '--output', file('debug.tar.gz'))
  await must('snapshot', 'save', file('snapshot.tgz'))
  t.strictSame(found(said.join('\n')), [], 'what commands and refusals say')
  t.strictSame(found(readFileSync(file('debug.tar.gz'))), [], 'the debug bundle')
  t.strictSame(found(readFileSync(file('snapshot.tgz'))), ['decoy'], 'the snapshot')
  t.strictSame(found((await cli('kv', 'export')).out), ['decoy'], 'kv export')
  t.strictSame(found((await n2.ask('/v1/kv/?recurse')).text), ['decoy'], 'the listing of all keys')
  for (const path of [
    '/api/v1/traefik',
    '/api/v1/certificates',
    '/api/v1/config',
    '/v1/agent/self',
    '/metrics',
  ]) {
    const { status, text } = await n1.ask(path)
    t.strictSame([status, found(text)], [200, []], path)
  }
  for (const path of ['/api/rawdata', '/api/certificates']) {
    const { status, text } = await ask(8580, path)
    t.strictSame([status, found(text)], [200, []], `Traefik's ${path}`)
  }

  await Promise.all([n1.stop(), n2.stop()])
  t.match(Buffer.concat(traces).toString('latin1'), /certificates\/import/, 'the import was traced')
  t.strictSame(traces.flatMap(found), [], 'the traces')
  for (const agent of [n1, n2]) {
    t.ok(
      agent.log().some(({ level }) => level <= 20),
      'the agent has logged its details',
    )
    t.strictSame(found(agent.logText()), [], `the log of ${agent.name}`)
    const entries = readdirSync(agent.dataDir, { recursive: true, withFileTypes: true })
    const paths = entries
      .filter((each) => each.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
    const others = paths.filter((path) => !path.endsWith('certificates.secret'))
    t.strictSame(
      [...new Set(others.flatMap((path) => found(readFileSync(path))))],
      ['decoy'],
      `the data_dir of ${agent.name}`,
    )
  }
  t.match(
    readFileSync(join(n2.dataDir, 'audit/audit.jsonl'), 'utf8'),
    /certificates\/import/,
    'with the audit log',
  )

  const lines = Object.groupBy((traefik.out() + traefik.err()).split('\n'), (line) =>
    /Static configuration loaded|http.Provider provider configuration/.test(line) ? 'start' : 'rest',
  )
  t.match(lines.rest?.join('\n'), /Adding certificate for domain\(s\) ordered.example.com/)
  t.strictSame(found(lines.rest?.join('\n') ?? ''), [], 'the log of Traefik')
  // An older Traefik cannot hide the headers of its polls. The docs warn of that.
  const logged = isOlder(RELEASE, '3.7.20') ? ['secret of n1'] : []
  t.strictSame(found(lines.start?.join('\n') ?? ''), logged, 'but for its own configuration')
})
