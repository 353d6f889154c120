/* Four databases, each saved as files and as a dump, outlive their host with every row. */
import t from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { importImage, MYSQL_PATH, mountMysql, SERVERS } from './servers.ts'
import { openSite, PATIENT } from './site.ts'

const IMAGE = 'localhost/databases:1'
const SQLITE = {
  start: 'sleep 9999',
  client: "sqlite3 -bail -cmd '.timeout 60000' /data/app.db",
  ready: 'true',
}
const KINDS = {
  postgres: {
    user: 'postgres',
    stop_signal: 'SIGINT',
    environment: { POSTGRES_USER: 'shop', POSTGRES_PASSWORD_FILE: '/run/secrets/key' },
  },
  mariadb: { user: 'nobody', environment: { MARIADB_ROOT_PASSWORD_FILE: '/run/secrets/key' } },
  mysql: {
    user: 'nobody',
    environment: {
      MYSQL_RANDOM_ROOT_PASSWORD: '1',
      MYSQL_USER: 'app',
      MYSQL_PASSWORD: 'of-the-app',
      PATH: MYSQL_PATH,
    },
  },
  sqlite: { stop_signal: 'SIGKILL' },
}
const ROWS = Array.from({ length: 2000 }, (_, n) => `(${n}, 'row ${n} ''quoted'' ${'x'.repeat(n % 50)}')`)

t.setTimeout(1_500_000)
const skip = mountMysql()
if (skip) t.test('mysql', { skip }, () => {})
const site = await openSite(t)
const { cli, run, file } = site
importImage(site.engines.n1, IMAGE)
await run(`secrets set key --file ${file('key', 'sesame')}`)
const sql = (name, text) => site.inside(name, 'db', `sh /sql shop <<'END'\n${text}\nEND`)
const rowsOf = (name) => sql(name, 'SELECT n, body FROM notes ORDER BY n;')
const projects = Object.keys(KINDS)
  .filter((kind) => kind !== 'mysql' || !skip)
  .flatMap((kind) => ['files', 'dump'].map((method) => ({ kind, method, name: `${kind}-${method}` })))
const saved = new Map()

for (const { kind, method, name } of projects)
  t.test(`${kind} is backed up as ${method}, and verified`, { timeout: 300_000 }, async (t) => {
    const { start, client, ready } = SERVERS[kind] ?? SQLITE
    file(`${name}/start`, start)
    file(`${name}/client`, client)
    const db = {
      ...{
        image: IMAGE,
        command: ['sh', '-e', '/start'],
        secrets: ['key'],
        network_mode: 'none',
        ...KINDS[kind],
      },
      volumes: ['/usr:/usr:ro', './start:/start:ro', './client:/sql:ro', 'data:/data'],
      // Eight databases run side by side, and each check starts a process in a container.
      healthcheck: { test: ready, interval: '5s', retries: 24 },
    }
    await site.deploy(
      name,
      { services: { db }, volumes: { data: {} }, secrets: { key: { external: true } } },
      '--on',
      'n1',
    )
    await sql(name, `CREATE TABLE notes (n int PRIMARY KEY, body text); INSERT INTO notes VALUES ${ROWS};`)
    await site.inside(name, 'db', 'echo beside >/data/beside')
    saved.set(name, await rowsOf(name))
    t.equal(saved.get(name).split('\n').length, ROWS.length)
    const dump = method === 'dump' ? ['--dump', `db=${kind === 'sqlite' ? 'sqlite:/data/app.db' : kind}`] : []
    t.match(await site.protect(name, ...dump), { code: 0, out: /Done: verification .* got healthy/ })
  })

t.test('single files come out of a backup with dumps', { timeout: 100_000 }, async (t) => {
  await run(`projects cp sqlite-dump db:/data/app.db ${file('app.db')} --at 0s`)
  t.equal(await site.sh('sqlite3 app.db "SELECT n, body FROM notes ORDER BY n"'), saved.get('sqlite-dump'))
  await run(`projects cp postgres-dump db:/data/pg/pg_hba.conf ${file('hba')} --at 0s`)
  t.match(await site.sh('cat hba'), /scram-sha-256/)
  t.match(await cli('projects files postgres-dump db:/data --at 0s'), {
    out: /beside/,
    err: /a dump stands for "\/data\/pg"/,
  })
})

t.test('their host is lost', { timeout: 200_000 }, async (t) => {
  await site.cluster.agent('n1').kill()
  await site.engines.n1.close()
  await until(
    async () =>
      (await site.cluster.agent('n3').json('/api/v1/backups')).projects.every(({ damage }) => damage),
    PATIENT,
  )
  t.pass('all need a restore')
})

for (const { name } of projects)
  t.test(`${name} has every row on another host`, { timeout: 300_000 }, async (t) => {
    t.match(await cli(`projects restore ${name} --yes --on n2`), { code: 0, out: /it runs on n2/ })
    t.ok((await rowsOf(name)) === saved.get(name), safety('the rows are equal'))
    t.equal(
      await site.inside(name, 'db', 'cat /data/beside'),
      'beside',
      safety('a dump stands for nothing beside it'),
    )
    await run(`projects stop ${name}`)
  })
