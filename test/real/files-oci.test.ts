// @long: needs oras and Debian's docker-registry

import { execFile, execFileSync, spawn } from 'node:child_process'
import { sign, X509Certificate } from 'node:crypto'
import { chmodSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { takesConnections } from '../../runtime/takes-connections.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { folderWith } from '../agent/features/sources/push/folder.ts'
import { certificate } from '../discovery/health/certificate.ts'
import { failed, fromOci, refused, serve } from '../providers/sources/origins/http/harness.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'
import { reservePorts } from './ports.ts'

const [USER, PASSWORD] = ['ada', 'open:sesame']
const BASIC = btoa(`${USER}:${PASSWORD}`)

/** Starts a registry. Returns its address, a folder with a `docker login` for it, and a function that pushes from a folder. */
async function registry(t, settings, orasFlags) {
  const [folder, ports] = [folderWith(t), reservePorts()]
  const port = await ports.next()
  const address = `127.0.0.1:${port}`
  const config = { ...settings, version: '0.1', storage: { filesystem: { rootdirectory: folder } } }
  writeFileSync(
    join(folder, 'registry.yml'),
    JSON.stringify({ ...config, http: { ...settings.http, addr: address } }),
  )
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ auths: { [address]: { auth: BASIC } } }))
  const child = spawn('docker-registry', ['serve', join(folder, 'registry.yml')], {
    stdio: 'ignore',
    timeout: 120_000,
  })
  t.teardown(() => {
    child.kill('SIGKILL')
    ports.release()
  })
  await until(() => takesConnections({ host: '127.0.0.1', port }, 1000))
  const push = async (cwd, tag, ...files) => {
    const args = [
      'push',
      ...orasFlags,
      '--registry-config',
      join(folder, 'config.json'),
      `${address}/me/site:${tag}`,
    ]
    return /sha256:\w{64}/.exec(
      (await promisify(execFile)('oras', [...args, ...files], { cwd })).stdout.split('Digest:')[1],
    )[0]
  }
  return { url: `oci://${address}/me/site`, dockerConfig: folder, push, stop: () => child.kill('SIGKILL') }
}

t.test('artifacts of oras, from a registry with TLS and tokens', async (t) => {
  const folder = folderWith(t)
  const tls = certificate(folder, 'IP:127.0.0.1')
  const [certFile, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const tokens = await serve(
    t,
    ({ url, headers }, response) => {
      if (headers.authorization !== `Basic ${BASIC}`) return response.writeHead(401).end()
      const query = new URL(url, 'https://a').searchParams
      const access = query.getAll('scope').map((scope) => {
        const [type, name, actions] = scope.split(':')
        return { type, name, actions: actions.split(',') }
      })
      const head = encode({ alg: 'ES256', x5c: [new X509Certificate(tls.cert).raw.toString('base64')] })
      const exp = Math.round(Date.now() / 1000) + 300
      const signed = `${head}.${encode({ iss: 'test', sub: USER, aud: query.get('service'), exp, access })}`
      const signature = sign('sha256', Buffer.from(signed), { key: tls.key, dsaEncoding: 'ieee-p1363' })
      response.end(JSON.stringify({ token: `${signed}.${signature.toString('base64url')}` }))
    },
    tls,
  )
  const auth = { token: { realm: tokens.url, service: 'registry', issuer: 'test', rootcertbundle: certFile } }
  const { url, push } = await registry(t, { auth, http: { tls: { certificate: certFile, key } } }, [
    '--ca-file',
    certFile,
  ])
  const get = (reference, more = {}) =>
    fromOci(url + reference, { ca: String(tls.cert), user: USER, value: `${PASSWORD}\n`, ...more })

  const site = folderWith(t, {
    'public/a b/ü.html': '1',
    'public/run': '2',
    'public/empty/': '',
    'docs/x': '3',
    note: '4',
  })
  chmodSync(join(site, 'public/run'), 0o755)
  symlinkSync('run', join(site, 'public/link'))
  const digest = await push(site, 'v1', 'public', 'docs/x', 'note')
  const inPublic = { 'a b/ü.html': '1', empty: '/', link: '-> run', run: '*2' }
  const all = Object.fromEntries(Object.entries(inPublic).map(([path, text]) => [`public/${path}`, text]))
  t.strictSame(await get(':v1'), { stamp: digest, files: { ...all, 'docs/x': '3', note: '4' } })
  t.strictSame((await get(':v1', { path: 'public' })).files, inPublic)
  t.strictSame((await get(':v1', { path: 'public/a b' })).files, { 'ü.html': '1' })
  t.strictSame((await get(':v1', { path: 'docs' })).files, { x: '3' })
  t.equal(await get(':v1', { stamp: digest }), null)

  await push(join(site, 'public'), 'v1', '.')
  t.strictSame((await get(':v1', { stamp: digest })).files, inPublic, 'the tag has moved, to a whole folder')
  t.equal((await get(`@${digest}`)).files.note, '4', 'the digest has not')

  await push(site, 'nothing')
  await t.rejects(get(':nothing'), refused(/has no file/))
  await t.rejects(get(':v2'), refused(/404 Not Found for ".*me\/site:v2"; check the repository and the tag/))
  await t.rejects(
    get(':v1', { value: 'wrong' }),
    refused(/401 Unauthorized for a token; check the secret "login"/),
  )
  await t.rejects(get(':v1', { value: undefined }), refused(/run `docker login`/))
  const stranger = String(certificate(folderWith(t), 'IP:127.0.0.1').cert)
  await t.rejects(get(':v1', { ca: stranger }), failed(/"127.0.0.1:\d+": its certificate is not trusted/))
  await t.rejects(get(':v1', { bytesMax: 0 }), refused(/size_max_mb/))
})

t.test('`files add` takes the `docker login`, and follows a tag', { timeout: 120_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const socket = join(cluster.folder, 'agent.sock')
  await cluster.addFounders(['n1'], () => ({ env: { CONSTELLATION_HTTP_SOCKET: socket } }))
  await cluster.start()
  const path = join(cluster.folder, 'htpasswd')
  writeFileSync(path, execFileSync('htpasswd', ['-Bin', USER], { input: PASSWORD }))
  const { url, dockerConfig, push, stop } = await registry(
    t,
    { auth: { htpasswd: { realm: 'test', path } } },
    ['--plain-http'],
  )
  const files = (args, config = dockerConfig) =>
    runInProcess(['files', ...args, '--http-addr', `unix://${socket}`], {
      env: { DOCKER_CONFIG: config },
    })
  const synced = async () => {
    await files(['sync', 'site', join(cluster.folder, 'site'), '--once'])
    return readFileSync(join(cluster.folder, 'site/current/index.html'), 'utf8')
  }
  const publish = (text) => push(folderWith(t, { 'public/index.html': text }), 'v1', 'public')
  const add = ['add', 'site', `${url}:v1`, '--path', 'public', '--every', '1s', '--replace']

  await publish('one')
  const anonymous = await files(add, folderWith(t))
  t.match([anonymous.code, anonymous.out + anonymous.err], [1, /401 Unauthorized.*run `docker login`/])
  const added = await files(add)
  t.match(added, { code: 0, err: /is now the secret "login_127.0.0.1_\d+__ada"/ })
  t.equal(await synced(), 'one')
  await publish('two')
  await until(async () => (await synced()) === 'two')

  stop()
  const shown = await until(async () => {
    const { out } = await files(['list', 'site'])
    return /cannot fetch from "127.0.0.1:\d+"/.test(out) && out
  })
  t.equal(await synced(), 'two', 'the files outlast the registry')
  t.notMatch([added.out, added.err, shown, cluster.agent('n1').logText()].join(), /sesame/)
})
