import { execFile, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import type { BackupList } from '../../../agent/features/projects/api/backups/answers.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { FEATURES } from './features.ts'
import { Host } from './host.ts'

const COMPOSE = `services:
  app:
    image: localhost/bb:1
    command: [sleep, "9999"]
    stop_signal: SIGKILL
    network_mode: none
    healthcheck: { test: [CMD, sh, -c, 'test -e /srv/current/page'], interval: 1s }
    secrets: [password]
    volumes: [site:/srv, data:/data]
volumes: { site: , data: }
secrets: { password: { external: true } }
x-constellation: { files: { site: site } }
`
const ROUTES = '/api/v1/snapshot/backups'
const LARGE = randomBytes(300_000).toString('hex')
const within = 90_000
const folder = mkdtempSync(join(tmpdir(), 'rehearsal-'))
const disk = dirname(file('disk/mounted', ''))
let oldToken = ''

/** The path of a file, which is written if there is a text. */
function file(name: string, text?: string): string {
  const path = join(folder, name)
  mkdirSync(dirname(path), { recursive: true })
  if (text !== undefined) writeFileSync(path, text, { mode: 0o600 })
  return path
}

/** A new cluster with a new key, access control and an empty engine. Only its first host runs projects. */
async function found(t: Test, names: readonly [string, string]) {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  await engine.start()
  const cluster = await Cluster.create(t)
  await cluster.addFounders(names, (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...(name === names[0] && {
        CONSTELLATION_PROVIDERS_DOCKER: 'true',
        CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
        CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
        CONSTELLATION_PROJECTS_DATA_DIR: join(cluster.folder, 'projects'),
      }),
    },
  }))
  await cluster.start()
  const [host, other] = names.map((name) => new Host(cluster.agent(name), ''))
  await until(
    async () => (await other.agent.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1,
    { within },
  )
  other.agent.secret = JSON.parse(await host.run('access enable --json')).secret
  const docker = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)('docker', ['-H', `unix://${engine.socket}`, ...args])).stdout.trim()
  const inside = async (script: string) =>
    docker(
      'exec',
      await docker('ps', '--quiet', '--filter', 'label=constellation.project=shop'),
      'sh',
      '-c',
      script,
    )
  const backups = async (flags = ''): Promise<BackupList['backups']> =>
    JSON.parse(await other.run(`snapshot backups --json ${flags}`.trim())).backups
  return { cluster, engine, host, other, inside, backups }
}

/** Runs the two commands of the manual, and checks that everything is back. */
async function recover(t: Test, { host, other, inside }: Awaited<ReturnType<typeof found>>, from: string) {
  const restored = await host.attempt(`snapshot restore ${from}`)
  t.match(restored, {
    code: 0,
    out: /\naccess +restored.*\nsources +restored +1 source, with the pushed files\n/s,
  })
  t.comment(restored.out, restored.err)
  t.match(await host.attempt('projects restore --all --yes'), { code: 0, out: /Restoring shop/ })
  t.equal(
    await inside('busybox cat /data/note /run/secrets/password /srv/current/page'),
    'written\nsesameone',
  )
  t.ok((await inside('busybox cat /srv/current/large')) === LARGE)
  t.equal((await other.agent.ask('/v1/kv/greeting')).text, 'ACL not found')
  other.agent.secret = oldToken
  t.equal((await other.agent.ask('/v1/kv/greeting?raw')).text, 'hello')
  t.match(JSON.stringify(await FEATURES.secrets.look(other)), FEATURES.secrets.shows)
  t.match(await other.attempt('snapshot backup'), { code: 0 }, 'the new cluster continues the backups')
  t.match(await other.attempt('projects backup shop'), { code: 0 })
}

t.setTimeout(900_000)
t.teardown(() => rmSync(folder, { recursive: true, force: true }))

void t.test('a cluster backs up itself and its project', { timeout: 300_000 }, async (t) => {
  const { cluster, engine, host, other, inside, backups } = await found(t, ['n1', 'n2'])
  await engine.load()
  oldToken = other.agent.secret ?? ''
  await host.run('kv put greeting hello')
  await host.run(`secrets set password --file ${file('value', 'sesame')}`)
  file('site/large', LARGE)
  await host.run(`files push site ${dirname(file('site/page', 'one'))}`)
  await FEATURES.secrets.use?.(host)
  t.match(
    await host.run(`deploy ${dirname(file('shop/compose.yaml', COMPOSE))}`),
    /Backup: .*projects backup shop --to/,
  )
  t.match((await other.attempt('doctor')).out, /^hint +projects +"shop"/m)
  t.notMatch((await other.attempt('status')).out, /backup/)
  await inside('echo written >/data/note')
  const first = await other.run(`projects backup shop --to n1:${disk}`)
  file('password', /^Password: (.+)/m.exec(first)?.[1])
  t.comment(await other.run(`snapshot backup --to n1:${disk}`))
  const key = readFileSync(cluster.keyFile, 'utf8').trim()
  t.equal(
    spawnSync('grep', ['-rqF', '-f', '-', host.agent.dataDir, disk], { input: key }).status,
    1,
    'no copy of the key is left',
  )

  const body = JSON.stringify({ Policies: [{ Name: 'builtin/projects' }] })
  other.agent.secret = (
    await other.agent.json<{ SecretID: string }>('/v1/acl/token', { method: 'PUT', body })
  ).SecretID
  t.equal((await other.agent.ask('/api/v1/projects/shop/backups/policy')).status, 200)
  t.equal((await other.agent.ask(ROUTES)).status, 403)
  t.equal((await other.agent.ask(`${ROUTES}/policy`, { method: 'PUT', body: '{}' })).status, 403)
  t.equal((await other.agent.ask(`${ROUTES}/restore`, { method: 'POST', body: '{}' })).status, 403)

  await host.run('kv put greeting changed')
  t.match(await host.run(`snapshot restore --backup ${(await backups())[0].id}`), /\naccess +kept/)
  t.match(await host.run('kv get greeting'), /^hello/)
})

void t.test('new hosts with other names get everything back', { timeout: 300_000 }, async (t) => {
  await recover(t, await found(t, ['m1', 'm2']), `--from m1:${disk} --password-file ${file('password')}`)
})

void t.test(
  'an empty cluster cannot displace the backups; its hosts have the old names',
  { timeout: 300_000 },
  async (t) => {
    const site = await found(t, ['m1', 'm2'])
    const { host, other, backups } = site
    const target = `m1:${disk} --password-file ${file('password')}`
    const before = await backups(`--from ${target}`)
    t.match(await host.attempt(`snapshot backup --to ${target} --keep 1d`), {
      code: 1,
      err: /another cluster/,
    })
    t.same(await backups(`--from ${target}`), before)
    t.match((await other.attempt('status')).out, /the backup of the cluster has failed/)
    t.match(await host.attempt('snapshot restore'), { code: 64 })
    t.match(await other.attempt(`snapshot restore --from ${target}`), { code: 1, err: /m2 runs no projects/ })
    t.match(await host.attempt(`snapshot restore --from m1:${disk} --password-file ${file('value')}`), {
      code: 1,
      err: /password does not open/,
    })
    t.match(await host.attempt(`snapshot restore --from ${target} --backup 0`), {
      code: 1,
      err: /has the id "0"/,
    })
    await recover(t, site, `--from ${target}`)
  },
)
