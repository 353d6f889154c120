// @long: run by `npm run test:long`

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import t from 'tap'
import { SECRET_HEADER } from '../../agent/features/certificates/secret-file.ts'
import { makeCa } from '../providers/certificates/test-ca.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'
import { findingsOf, lastPoll, NO_TRAEFIK, Traefik } from './polls/site.ts'

const ca = makeCa()
const secretOf = (agent: AgentProcess) =>
  readFileSync(join(agent.dataDir, 'certificates.secret'), 'utf8').trim()

async function run(agent: AgentProcess, ...args: string[]): Promise<string> {
  const { code, out, err } = await runCli(agent, args)
  if (code !== 0) throw new Error(err)
  return out
}

/** The fingerprint of what a verifying client gets for web.lan. */
function shakeHands({ port }: Traefik): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, servername: 'web.lan', ca: ca.root }, () => {
      resolve(socket.getPeerCertificate().fingerprint256.replaceAll(':', '').toLowerCase())
      socket.destroy()
    }).on('error', reject)
  })
}

t.test('one certificate on three hosts', { timeout: 150_000, skip: NO_TRAEFIK }, async (t) => {
  const cluster = await Cluster.create(t)
  const ports = { n1: await cluster.freePort(), n2: await cluster.freePort(), n3: await cluster.freePort() }
  await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: { CONSTELLATION_LB_CHECK: `127.0.0.1:${ports[name]}` },
  }))
  await cluster.start()
  const [n1, n2, n3] = cluster.agents
  const traefik = new Traefik(t, ports.n2)
  const start = (secret = secretOf(n2)) => traefik.start(n2, { headers: { [SECRET_HEADER]: secret } })
  const poll = (agent: AgentProcess, headers = {}) => agent.ask('/api/v1/traefik', { headers })
  const serves = ({ certificate }) =>
    until(async () => (await shakeHands(traefik)) === certificate.fingerprint)
  const importNew = async (notAfter: number) => {
    const made = ca.issue(['web.lan'], { notAfter })
    writeFileSync(join(cluster.folder, 'web.pem'), made.key + made.chain)
    await run(n1, 'certificates', 'import', join(cluster.folder, 'web.pem'))
    return made
  }
  const Tags = [
    'traefik.enable=true',
    'traefik.http.routers.web.rule=Host(`web.lan`)',
    'traefik.http.routers.web.tls=true',
  ]
  await n2.ask('/v1/agent/service/register', {
    method: 'PUT',
    body: JSON.stringify({ Name: 'web', Port: ports.n1, Tags }),
  })
  await start()
  const plain = await until(async () => (await poll(n2)).text.includes('web.lan') && poll(n2))
  const first = await importNew(Date.now() + 1e9)
  const snapshot = join(cluster.folder, 'first.tgz')
  await run(n1, 'snapshot', 'save', snapshot)

  await t.test('only a poller with the secret of this agent gets the key', async (t) => {
    await serves(first)
    t.match(await poll(n2), { text: plain.text, headers: { etag: plain.headers.etag } })
    const { text, headers } = await poll(n2, { [SECRET_HEADER]: secretOf(n2) })
    t.same(JSON.parse(text), {
      ...JSON.parse(plain.text),
      tls: { certificates: [{ certFile: first.chain, keyFile: first.key }] },
    })
    t.equal(headers['cache-control'], 'no-store')
    for (const secret of [secretOf(n1), ''])
      t.match(await poll(n2, { [SECRET_HEADER]: secret }), { status: 403, text: /HTTP_NO_KEYS/ })
    const forwarded = { [SECRET_HEADER]: secretOf(n2), 'x-forwarded-for': '192.0.2.1' }
    t.match(await poll(n2, forwarded), { status: 403, text: /only over HTTPS/ })
  })

  const renewed = await importNew(Date.now() + 2e9)
  await t.test('a restore keeps a renewed certificate, and brings a removed one back', async (t) => {
    await serves(renewed)
    t.match(await run(n1, 'snapshot', 'restore', snapshot), /secrets +kept/)
    t.match(await run(n3, 'certificates', 'list', '--json'), renewed.certificate.fingerprint)
    await run(n1, 'certificates', 'remove', 'web.lan')
    await until(() =>
      shakeHands(traefik).then(
        () => false,
        () => true,
      ),
    )
    t.match(await run(n1, 'snapshot', 'restore', snapshot), /secrets +restored/)
    await serves(first)
  })

  await t.test('a Traefik with another secret is a finding', async (t) => {
    await start(secretOf(n1))
    const found = await until(async () =>
      (await findingsOf(n2)).find(({ code }) => code === 'traefik-refused'),
    )
    t.match(found, { detail: /certificates\.secret_file/, remedy: /constellation setup/ })
    await start()
    await until(async () => (await lastPoll(n2))?.keys === 'valid')
  })

  await t.test(
    'the key outlives the cluster key, and reaches a node that never had the old one',
    async (t) => {
      const keyFile = join(cluster.folder, 'new.key')
      await run(n1, 'keyring', 'install', '--generate', keyFile)
      await run(n1, 'keyring', 'use', '--key-file', keyFile)
      await run(n1, 'keyring', 'remove', '--key-file', cluster.keyFile)
      const n4 = await cluster.add('n4', { keyFile })
      await cluster.start([n4])
      const { text } = await until(async () => {
        const answer = await poll(n4, { [SECRET_HEADER]: secretOf(n4) })
        return answer.status === 200 && answer
      })
      t.equal(JSON.parse(text).tls.certificates[0].keyFile, first.key)
    },
  )

  await t.test('a host that boots alone serves HTTPS', async (t) => {
    await Promise.all([traefik.kill(), ...cluster.agents.map((agent) => agent.kill())])
    const file = join(n2.dataDir, 'traefik.json')
    writeFileSync(
      file,
      JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), bootId: 'an earlier boot' }),
    )
    n2.start()
    await start()
    await until(async () => (await shakeHands(traefik)) === first.certificate.fingerprint)
    t.equal((await n2.status()).leader, null)
  })
})
