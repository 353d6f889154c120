// @long: run by `npm run test:long`

import { spawn, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { certificate, NO_OPENSSL } from '../agent/security/tls/openssl.ts'
import { mountSmallDisk, type SmallDisk } from '../small-disk.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { Cluster } from './cluster.ts'
import { certificateRoles, failedLogins } from './tls/access.ts'
import { administer, curl, rootFile } from './tls/secure-node.ts'

const missing = (program: string) =>
  spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0 && `${program} is not installed`
const answers = (agent: AgentProcess, path = '/healthz') =>
  until(async () => (await curl(agent, path)).status === 200)
const audit = async (agent: AgentProcess, ...args: string[]) =>
  JSON.parse(await administer(agent, 'audit', '--json', ...args)).entries

t.test(
  'three nodes that speak only HTTPS',
  { timeout: 115_000, skip: NO_OPENSSL || missing('curl') },
  async (t) => {
    const disk = mountSmallDisk(4)
    const hasDisk = typeof disk !== 'string'
    if (hasDisk) t.teardown(() => disk.remove())
    const cluster = await Cluster.create(t)
    const clients = certificate(cluster.folder, 'clients')
    await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
      env: {
        CONSTELLATION_TLS_AUTO: 'true',
        CONSTELLATION_TLS_LIFETIME: '10s',
        CONSTELLATION_TLS_CLIENT_CA_FILE: clients.cert,
        CONSTELLATION_TLS_CLIENT_AUTH: 'optional',
        CONSTELLATION_TLS_CLIENT_ROLES: 'app.lan=app',
        CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
        CONSTELLATION_AUDIT_TO: name === 'n3' ? 'journal' : 'file',
        CONSTELLATION_AUDIT_FILE: join(hasDisk ? disk.path : cluster.folder, `${name}.jsonl`),
        CONSTELLATION_AUDIT_WHEN_FULL: name === 'n2' ? 'stop_writes' : 'stop_record',
      },
    }))
    for (const agent of cluster.agents) agent.start()
    const n1 = cluster.agent('n1')
    writeFileSync(rootFile(n1), await until(() => administer(n1, 'tls', 'ca')))
    for (const agent of cluster.agents) await answers(agent, '/readyz')
    const first = await administer(n1, 'tls', 'status')
    await t.test('one node shows the writes of all', (t) => recordOfAll(t, cluster))
    await t.test('Traefik polls with the root', { skip: missing('traefik') }, (t) => traefikPolls(t, cluster))
    await t.test('a full disk stops the record or the writes', { skip: !hasDisk && disk }, (t) =>
      fullDisk(t, cluster, disk as SmallDisk),
    )
    await t.test('certificates are renewed', async (t) => {
      await until(async () => (await administer(n1, 'tls', 'status')) !== first)
      t.equal((await curl(n1, '/healthz')).status, 200)
    })
    await t.test('a certificate has the rights of its role', (t) => certificateRoles(t, cluster, clients))
    await t.test('failed logins slow down', (t) => failedLogins(t, cluster))
    await t.test('a new root reaches every node', (t) => newRoot(t, cluster))
    await t.test('the root survives a new cluster key and a restart without a quorum', (t) =>
      newKey(t, cluster),
    )
  },
)

async function recordOfAll(t: Test, cluster: Cluster): Promise<void> {
  const n1 = cluster.agent('n1')
  for (const agent of cluster.agents) await curl(agent, `/v1/kv/by/${agent.name}`, '-XPUT', '-dprivate')
  const keys: { Key: string; ModifyIndex: number }[] = JSON.parse((await curl(n1, '/v1/kv/by?recurse')).text)
  t.equal(keys.length, 3)
  t.match(
    await audit(n1),
    keys.map(({ Key, ModifyIndex }) => ({ node: Key.slice(3), index: ModifyIndex })),
  )
  t.match(
    await administer(n1, 'audit', '--since', '1d', '--limit', '1'),
    /Z +n3 +anonymous +127.0.0.1 +ok +\d+ +PUT \/v1\/kv\/by\/n3\nthere are older lines/,
  )
  t.match(cluster.agent('n3').logText(), '"path":"/v1/kv/by/n3"')
  const archive = join(cluster.folder, 'saved.snap')
  await administer(n1, 'snapshot', 'save', archive)
  await curl(n1, '/v1/snapshot', '-T', archive)
  t.match(await audit(n1, '--match', 'snapshot'), [
    { kind: 'read', from: 'unix' },
    { outcome: 'ok', index: Number },
  ])
}

async function traefikPolls(t: Test, cluster: Cluster): Promise<void> {
  const n1 = cluster.agent('n1')
  const service = {
    Name: 'web',
    Port: await cluster.freePort(),
    Tags: ['traefik.enable=true', 'traefik.http.routers.web.rule=Host(`web.lan`)'],
  }
  await curl(n1, '/v1/agent/service/register', '-XPUT', '-d', JSON.stringify(service))
  const api = `127.0.0.1:${await cluster.freePort()}`
  const traefik = spawn(
    'traefik',
    [
      '--global.checkNewVersion=false',
      '--global.sendAnonymousUsage=false',
      '--api.insecure',
      `--entryPoints.traefik.address=${api}`,
      `--entryPoints.web.address=127.0.0.1:${await cluster.freePort()}`,
      `--providers.http.endpoint=https://127.0.0.1:${n1.ports.http}/api/v1/traefik`,
      `--providers.http.tls.ca=${rootFile(n1)}`,
      '--providers.http.pollInterval=200ms',
      '--providers.providersThrottleDuration=10ms',
    ],
    { stdio: 'ignore', timeout: 60_000 },
  )
  t.teardown(() => void traefik.kill('SIGKILL'))
  await t.resolves(
    until(async () => (await (await fetch(`http://${api}/api/http/routers`)).text()).includes('web.lan')),
  )
}

async function fullDisk(t: Test, cluster: Cluster, disk: SmallDisk): Promise<void> {
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  let count = 0
  const write = async (agent: AgentProcess) =>
    (await curl(agent, `/v1/kv/full/${count++}/${'x'.repeat(900)}`, '-XPUT', '-d1')).status
  const findings = async (agent: AgentProcess) => (await curl(agent, '/api/v1/findings')).text
  disk.fill()
  await until(
    async () => (await write(n1)) === 200 && /n1 takes writes without logging them/.test(await findings(n1)),
  )
  t.equal(await write(n1), 200)
  await until(async () => (await write(n2)) === 503)
  t.match(await findings(n2), /n2 refuses writes.*disk is full/)
  const written = JSON.parse((await curl(n2, '/v1/kv/full?keys')).text)
  t.equal((await audit(n2, '--match', 'full/')).length, written.length)
  disk.free()
  await until(async () => (await write(n2)) === 200)
  await until(async () => !(await findings(n1)).includes('audit-stopped:n1'))
}

async function newRoot(t: Test, cluster: Cluster): Promise<void> {
  const n1 = cluster.agent('n1')
  await t.rejects(administer(n1, 'tls', 'rotate'), /--force/)
  const root = await administer(n1, 'tls', 'rotate', '--force')
  await until(async () => (await curl(n1, '/healthz')).status === 0)
  writeFileSync(rootFile(n1), root)
  for (const agent of cluster.agents) await answers(agent)
}

async function newKey(t: Test, cluster: Cluster): Promise<void> {
  const n1 = cluster.agent('n1')
  const keyFile = join(cluster.folder, 'new.key')
  await administer(n1, 'keyring', 'install', '--generate', keyFile)
  await administer(n1, 'keyring', 'use', '--key-file', keyFile)
  await administer(n1, 'keyring', 'remove', '--key-file', cluster.keyFile)
  const n4 = await cluster.add('n4', { keyFile, env: { CONSTELLATION_TLS_AUTO: 'true' } })
  n4.start()
  await answers(n4)
  t.equal((await n4.stop()).code, 0)
  t.match(await administer(n1, 'audit'), 'the lines of n4 are missing')
  await Promise.all(cluster.agents.map((agent) => agent.kill()))
  t.equal(spawnSync('grep', ['-r', 'PRIVATE KEY', n1.dataDir]).status, 1)
  n1.start()
  await answers(n1)
  t.equal(await until(() => administer(n1, 'tls', 'ca')), readFileSync(rootFile(n1), 'utf8'))
  t.match(await audit(n1, '--node', 'n1', '--match', 'by/'), [{ path: '/v1/kv/by/n1' }])
}
