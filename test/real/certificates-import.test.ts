// @long: it runs three agents, Traefik and pebble.
import { createPrivateKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import t from 'tap'
import type { CertificateList } from '../../agent/features/certificates/manage/list.ts'
import { SECRET_HEADER } from '../../agent/features/certificates/secret-file.ts'
import { authority, server } from '../providers/certificates/import/pki.ts'
import { until } from '../until.ts'
import { lacksPebble, startPebble } from './certificates/pebble.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'
import { startCommand } from './command.ts'
import { NO_TRAEFIK } from './polls/site.ts'

const root = authority('Root')
const ca = authority('Issuing', root)

const skip = NO_TRAEFIK || lacksPebble

t.test('imported certificates in a cluster', { skip }, async (t) => {
  const cluster = await Cluster.create(t)
  const pebble = await startPebble({ dnsServer: null, refusedNoncesPercent: 0 })
  t.teardown(pebble.stop)
  const [port, plainPort] = [await cluster.freePort(), await cluster.freePort()]
  const env = {
    CONSTELLATION_CERTIFICATES_DIRECTORY: pebble.directoryUrl,
    CONSTELLATION_CERTIFICATES_CA_FILE: pebble.serverRootFile,
    CONSTELLATION_CERTIFICATES_EMAIL: 'a@example.com',
    CONSTELLATION_CERTIFICATES_ENTRANCE: `http://127.0.0.1:${plainPort},https://127.0.0.1:${port}`,
    CONSTELLATION_LB_CHECK: `127.0.0.1:${port}`,
    CONSTELLATION_LOG_LEVEL: 'trace',
  }
  await cluster.addFounders(['n1', 'n2', 'n3'], () => ({ env }))
  await cluster.start()
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const secretFile = join(n2.dataDir, 'certificates.secret')
  const traefik = (args: readonly string[], env: Record<string, string> = {}) => {
    const quiet = ['--global.checkNewVersion=false', '--global.sendAnonymousUsage=false']
    const running = startCommand('traefik', [...quiet, ...args], { env, timeoutMs: 240_000 })
    const stop = () => {
      running.signal('SIGKILL')
      return running.ended
    }
    t.teardown(stop)
    return { stop, log: () => running.out() + running.err() }
  }
  const serving = traefik([
    '--log.level=DEBUG',
    `--entryPoints.web.address=127.0.0.1:${plainPort}`,
    `--entryPoints.tls.address=127.0.0.1:${port}`,
    `--providers.http.endpoint=http://127.0.0.1:${n2.ports.http}/api/v1/traefik`,
    '--providers.http.pollInterval=200ms',
    `--providers.http.headers.${SECRET_HEADER}=${readFileSync(secretFile, 'utf8').trim()}`,
  ])
  /** Resolves once a client with only this root is content. */
  const verified = (servername: string, ca: string) =>
    until(
      async () => {
        const socket = connect({ host: '127.0.0.1', port, servername, ca })
        return once(socket, 'secureConnect').finally(() => socket.destroy())
      },
      { within: 30_000 },
    )
  const keys: string[] = []

  await t.test("Traefik's own acme.json", async (t) => {
    const [storage, dynamic] = [join(cluster.folder, 'acme.json'), join(cluster.folder, 'dynamic.yaml')]
    const router = (rule: string, certResolver: string) => ({
      rule,
      service: 'noop@internal',
      tls: { certResolver },
    })
    const routers = {
      a: router('Host(`a.example.com`) || Host(`www.example.com`)', 'first'),
      b: router('Host(`b.example.com`)', 'second'),
    }
    writeFileSync(dynamic, JSON.stringify({ http: { routers } }))
    const resolver = (name: string, keyType: string) =>
      Object.entries({
        email: 'a@example.com',
        storage,
        caServer: pebble.directoryUrl,
        keyType,
        tlsChallenge: true,
      }).map(([key, value]) => `--certificatesResolvers.${name}.acme.${key}=${value}`)
    const old = traefik(
      [
        `--entryPoints.tls.address=127.0.0.1:${await cluster.freePort()}`,
        `--providers.file.filename=${dynamic}`,
        ...resolver('first', 'RSA2048'),
        ...resolver('second', 'EC384'),
        ...resolver('unused', 'EC256'),
      ],
      { LEGO_CA_CERTIFICATES: pebble.serverRootFile },
    )
    const stored = await until(
      () => {
        const { first, second } = JSON.parse(readFileSync(storage, 'utf8'))
        return [first.Certificates[0].key, second.Certificates[0].key]
      },
      { within: 90_000, why: old.log },
    )
    await old.stop()
    keys.push(...stored.map(atob))
    const { code, out } = await runCli(n1, ['certificates', 'import', storage])
    t.equal(code, 0)
    for (const line of [
      /^added +a.example.com, www.example.com:/m,
      /^added +b.example.com:/m,
      /^added +account at 127/m,
      /^skipped +account at 127/m,
    ])
      t.match(out, line)
    for (const name of ['www.example.com', 'b.example.com']) await verified(name, pebble.root)
    t.match((await runCli(n2, ['certificates', 'import', storage])).out, /\n3 unchanged, 1 skipped\n$/)
  })

  await t.test('its account orders and renews', async (t) => {
    const name = 'new.example.com'
    const fingerprint = async () =>
      JSON.parse((await runCli(n1, ['certificates', 'list', name, '--json'])).out).certificates[0].fingerprint
    t.match(await runCli(n1, ['certificates', 'order', name, 'b.example.com']), {
      code: 0,
      out: /^new.example.com: valid until .*; renews in/m,
    })
    await verified(name, pebble.root)
    const first = await fingerprint()
    t.equal((await runCli(n1, ['certificates', 'renew', name])).code, 0)
    t.not(await fingerprint(), first)
    t.equal(pebble.accounts(), 2, "only Traefik's")
    t.match(await runCli(n1, ['certificates', 'order', '*.example.org']), { code: 1, err: /DNS/ })
    t.match(
      (await runCli(n1, ['certificates', 'remove', name])).out,
      /^removed new.example.com\ntook back the order[^\n]*\n[^\n]* now\n$/,
    )
  })

  await t.test('Traefik serves every kind of key that is taken', async (t) => {
    const kinds: Record<string, KeyObject> = {
      p384: generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey,
      p521: generateKeyPairSync('ec', { namedCurve: 'P-521' }).privateKey,
      ed25519: generateKeyPairSync('ed25519').privateKey,
      explicit: generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' }).privateKey,
    }
    for (const [kind, key] of Object.entries(kinds)) {
      const named = createPrivateKey({ key: key.export({ format: 'jwk' }), format: 'jwk' })
      const { pem, keyPem } = server(`${kind}.example.com`, ca, { key: named })
      keys.push(keyPem)
      const input = key.export({ type: 'pkcs8', format: 'pem' }) + root.pem + ca.pem + pem
      t.equal((await runCli(n1, ['certificates', 'import', '-'], input)).code, 0, kind)
    }
    for (const kind of Object.keys(kinds)) await verified(`${kind}.example.com`, root.pem)
  })

  await t.test('500 in one command', async (t) => {
    const input = Array.from({ length: 500 }, (_, n) => server(`h${n}.example.com`, ca)).map(
      ({ pem, keyPem }) => pem + ca.pem + keyPem,
    )
    t.match(await runCli(n1, ['certificates', 'import', '-'], input.join('') + root.pem), {
      code: 0,
      out: /\n500 added\n$/,
    })
    await verified('h499.example.com', root.pem)
    t.equal((await runCli(n1, ['certificates', 'remove', 'h0.example.com'])).code, 0)
    t.equal((await n2.json<CertificateList>('/api/v1/certificates')).certificates.length, 505)
  })

  await t.test('a node without a quorum lists and exports, and records that', async (t) => {
    await Promise.all([n1.kill(), cluster.agent('n3').kill()])
    t.match(await runCli(n2, ['certificates', 'list']), {
      code: 0,
      out: /\nh499.example.com +valid/,
      err: /no leader answers/,
    })
    const exported = (secret: string) =>
      runCli(n2, ['certificates', 'export', 'www.example.com', '--secret-file', secret])
    t.match(await exported(join(n1.dataDir, 'certificates.secret')), { code: 1, out: /^$/, err: /403/ })
    const { out } = await exported(secretFile)
    t.ok(new X509Certificate(out).checkPrivateKey(createPrivateKey(out)))
    const audit = () => readFileSync(join(n2.dataDir, 'audit/audit.jsonl'), 'utf8')
    await until(() => /export.*"denied".*\n.*export.*"a\.example\.com\+.*"ok"/.test(audit()), {
      why: audit,
    })
    t.match(await runCli(n2, ['certificates', 'remove', 'b.example.com']), { code: 1, err: /leader/ })
    const logs = [audit(), serving.log(), ...cluster.agents.map((agent) => agent.logText())].join('\n')
    t.equal(keys.length, 6)
    t.notOk(
      keys.some((key) => logs.includes(key.split('\n')[1] ?? '')),
      'no log holds the first line of a key',
    )
    t.notMatch(logs, 'PRIVATE KEY')
  })
})
