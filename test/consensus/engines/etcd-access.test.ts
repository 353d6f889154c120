// @long: run by `npm run test:long`

import { execFileSync } from 'node:child_process'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { etcdFindings } from '../../../agent/findings/rules/etcd.ts'
import type { EtcdSettings } from '../../../consensus/client.ts'
import { askSizes, askVersion } from '../../../consensus/etcd/http-pages.ts'
import { isOldVersion } from '../../../consensus/etcd/version.ts'
import { base64, type EtcdServers } from '../../real/etcd-servers.ts'
import { get, set } from '../cluster.ts'
import { Hosts } from './hosts.ts'
import { server, sideBySide } from './side-by-side.ts'

const test = sideBySide('access to etcd')

async function node(t: Test, { endpoints }: EtcdServers, settings: Partial<EtcdSettings>): Promise<Hosts> {
  const hosts = new Hosts(t, 'etcd', endpoints)
  await hosts.start('a', settings)
  return hosts
}

async function works(t: Test, hosts: Hosts): Promise<void> {
  const value = String(performance.now())
  await hosts.client('a').propose(set('k', value))
  t.equal(await get(hosts.client('a'), 'k'), value)
}

async function addUsers(etcd: EtcdServers): Promise<void> {
  for (const name of ['root', 'agent']) {
    await etcd.post('auth/user/add', { name, password: `${name} secret` })
    await etcd.post('auth/role/add', { name })
    await etcd.post('auth/user/grant', { user: name, role: name })
  }
  await etcd.post('auth/role/grant', {
    name: 'agent',
    perm: { permType: 'READWRITE', key: base64('/own/'), range_end: base64('/own0') },
  })
}

function makeCertificates(folder: string): void {
  const file = (name: string) => join(folder, name)
  const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd: folder, stdio: 'pipe' })
  const newKey = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
  openssl(`req -x509 ${newKey} -keyout ca.key -out ca -subj /CN=ca`)
  openssl(`req ${newKey} -keyout key -out request -subj /CN=agent`)
  writeFileSync(file('index'), '')
  writeFileSync(
    file('ca.conf'),
    '[own]\ndatabase=index\nunique_subject=no\nrand_serial=yes\npolicy=any\n[any]\ncommonName=supplied\n',
  )
  const sign =
    'ca -batch -notext -config ca.conf -name own -md sha256 -outdir . -cert ca -keyfile ca.key -in request -extfile names'
  for (const [name, host, year] of [
    ['good', 'IP:127.0.0.1', 2099],
    ['expired', 'IP:127.0.0.1', 2002],
    ['misnamed', 'DNS:localhost', 2099],
  ]) {
    writeFileSync(file('names'), `subjectAltName=${host}\n`)
    openssl(`${sign} -out ${name} -startdate 20010101000000Z -enddate ${year}0101000000Z`)
  }
}

void t.test('which versions are old', async (t) => {
  const old = ['2.3.8', '3.3.99', '3.4.41', '3.5.9', '3.5.27', '3.6.0-rc.1', '3.6.8', '', 'other']
  t.same(
    [...old, '3.4.42', '3.5.28', '3.5.100', '3.6.9', '3.7.0', '3.10.0', '4.0.0'].filter(isOldVersion),
    old,
  )
})

test('an old etcd is refused with the reason, and a new one is taken', async (t) => {
  const etcd = await server(t)
  const hosts = await node(t, etcd, { allowOldVersion: false })
  if (!isOldVersion((await etcd.status()).version)) return works(t, hosts)
  await hosts.complains('a', /stale reads.*allow_old_version/)
  t.equal((await etcd.status()).header.revision, '1', 'nothing was written')
})

test('both sides check certificates, and renewed ones need no restart', async (t) => {
  const folder = t.testdir()
  const file = (name: string) => join(folder, name)
  makeCertificates(folder)
  const use = (name: string, as: string) => copyFileSync(file(name), file(as))
  use('expired', 'server')
  use('expired', 'client')
  const tls = [
    `--cert-file=${file('server')}`,
    `--key-file=${file('key')}`,
    `--trusted-ca-file=${file('ca')}`,
    '--client-cert-auth',
  ]
  const etcd = await server(t, { tls })
  const own = { certFile: file('client'), keyFile: file('key') }
  const hosts = await node(t, etcd, { ...own, caFile: file('ca') })
  await hosts.complains('a', /etcd.cert_file has expired on 2002/)
  writeFileSync(file('client'), `\ufeff${readFileSync(file('good'))}`, 'utf16le')
  await hosts.complains('a', /certificate has expired/)
  use('misnamed', 'server')
  await hosts.complains('a', /does not match/)
  use('good', 'server')
  await works(t, hosts)
  const [ca, cert, key] = ['ca', 'good', 'key'].map((name) => readFileSync(file(name)))
  t.equal(await askVersion(etcd.endpoints.join(), { ca, cert, key }, 10_000), (await etcd.status()).version)
  const { bytes, quota } = await askSizes(etcd.endpoints.join(), { ca, cert, key }, 10_000)
  t.strictSame([bytes > 0, quota], [true, 2 ** 31])
  await (await node(t, etcd, own)).complains('a', /unable to verify/)
})

test('a user with rights on the prefix logs in, and again when etcd has forgotten the token', async (t) => {
  const etcd = await server(t)
  await addUsers(etcd)
  await etcd.post('auth/enable')
  const login = { user: 'agent', passwordFile: join(etcd.folder, 'password') }
  writeFileSync(login.passwordFile, 'wrong\n')
  const hosts = await node(t, etcd, { ...login, prefix: '/own/' })
  await hosts.complains('a', /invalid user ID or password/)
  writeFileSync(login.passwordFile, 'agent secret\n')
  await works(t, hosts)
  const { token } = await etcd.post<{ token: string }>('auth/authenticate', {
    name: 'root',
    password: 'root secret',
  })
  const body = JSON.stringify({ name: 'agent', password: 'next' })
  writeFileSync(login.passwordFile, '\ufeffnext\r\n', 'utf16le')
  t.ok(
    (
      await fetch(`${etcd.endpoints[0]}/v3/auth/user/changepw`, {
        method: 'POST',
        headers: { authorization: token },
        body,
      })
    ).ok,
  )
  await works(t, hosts)
  await (await node(t, etcd, login)).complains('a', /permission denied/)
})

test('a node with a login works before and after etcd demands one', async (t) => {
  const etcd = await server(t)
  await addUsers(etcd)
  const passwordFile = join(etcd.folder, 'password')
  writeFileSync(passwordFile, 'agent secret')
  const hosts = await node(t, etcd, { user: 'agent', passwordFile, prefix: '/own/' })
  await works(t, hosts)
  await etcd.post('auth/enable')
  await works(t, hosts)
  const { token } = await etcd.post<{ token: string }>('auth/authenticate', {
    name: 'root',
    password: 'root secret',
  })
  const asRoot = { method: 'POST', headers: { authorization: token }, body: '{}' }
  t.ok((await fetch(`${etcd.endpoints[0]}/v3/auth/disable`, asRoot)).ok)
  await works(t, hosts)
})

/** Connects a node, and answers what it would find if etcd stored so many GiB. */
async function findingsBySize(
  t: Test,
  etcd: EtcdServers,
  settings = {},
): Promise<(gibibytes: number) => string> {
  const hosts = await node(t, etcd, settings)
  await works(t, hosts)
  const status = hosts.client('a').status().etcd
  return (gibibytes) =>
    etcdFindings(
      'a',
      status && {
        ...status,
        endpoints: status.endpoints.map((each) => ({ ...each, bytes: gibibytes * 2 ** 30 })),
      },
    )
      .map(({ seen }) => seen)
      .join()
}

test('the store is measured against its true quota', async (t) => {
  const at = await findingsBySize(t, await server(t, { quotaBytes: 8 * 2 ** 30 }))
  t.equal(at(1.6), '')
  t.match(at(7.9), /8090 of 8192 MiB$/)
  t.match(at(8.1), /8294 of 8192 MiB$/)
})

test('a store without a quota never fills', async (t) => {
  const at = await findingsBySize(t, await server(t, { quotaBytes: -1 }))
  t.strictSame([0, 1.6].map(at), ['', ''])
})

test('a quota that etcd does not tell is called a guess', async (t) => {
  const etcd = await server(t)
  if ('dbSizeQuota' in (await etcd.status()))
    return void t.pass('quota', { skip: 'this etcd tells it in its status' })
  const relay = await etcd.relay('a')
  relay.refuses = (request) => request.includes('GET /metrics')
  const at = await findingsBySize(t, etcd, { endpoints: [relay.url] })
  t.match(at(1.6), /of 2048 MiB, if it has the default quota/)
  t.equal(at(3), '')
})
