import { existsSync, readdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import { parseDump } from '../../../providers/projects/runner/dumps/recipes.ts'
import { until } from '../../until.ts'
import { importImage, MYSQL_PATH, mountMysql, SERVERS } from '../backups/servers.ts'
import { RealEngine } from '../docker/engine.ts'
import { Bench, IMAGE } from './bench.ts'
import { file } from './files.ts'

const APP = { MYSQL_USER: 'app', MYSQL_PASSWORD: 'of-the-app' }
const RANDOM_ROOT = { MYSQL_RANDOM_ROOT_PASSWORD: '1', ...APP }
const TABLES = 'CREATE TABLE a (n int); CREATE TABLE z (n int);'
const WRITE = 'BEGIN; INSERT INTO a VALUES (1); INSERT INTO z VALUES (1); COMMIT;'

t.setTimeout(900_000)
const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
const engine = new RealEngine('docker', ['--iptables=false', ...limits])
t.teardown(() => engine.close())
await engine.start()
importImage(engine, IMAGE)
const skip = mountMysql()

/** An init script that works at the first start of a service, but not in the container that loads a dump. */
const NEEDS_NETWORK = 'ls /sys/class/net/eth0'

/** Runs the service `db`. `client` is a script that reads SQL, `ready` a command for the health check, and `init` an init script. */
async function database(
  t: Test,
  { init = ':', ...scripts }: Record<'start' | 'client' | 'ready', string> & { init?: string },
  more: object,
) {
  const bench = new Bench(engine, t.name)
  t.teardown(() => bench.run(null).then(() => bench.stop()))
  await bench.start()
  bench.secrets.set('r1', Buffer.from('a "long" $ecret\n'))
  const db = {
    ...{ image: IMAGE, command: ['sh', '-e', '/start'], secrets: ['key'], ...more },
    volumes: [
      '/usr:/usr:ro',
      './start:/start:ro',
      './client:/sql:ro',
      './init:/docker-entrypoint-initdb.d/init.sh:ro',
      'data:/data',
    ],
    healthcheck: { test: scripts.ready, interval: '1s', retries: 120 },
  }
  const compose = file({ db }, { volumes: { data: {} }, secrets: { key: { external: true } } })
  t.match(
    await bench.run(
      await bench.add(compose, { start: scripts.start, client: scripts.client, init }, { key: 'r1' }),
    ),
    { state: 'ready', text: /^$/ },
  )
  const sql = (text: string): Promise<string> => bench.shell('db', `sh /sql shop <<'END'\n${text}\nEND`)
  const rows = async (table: string): Promise<number> => Number(await sql(`SELECT count(*) FROM ${table};`))
  /** Dumps under a writer, and continues on the loaded data. */
  const restore = async (spec: string, triesErrors = true): Promise<void> => {
    const { dump, keptFiles } = await bench.withServer(parseDump('db', spec, undefined))
    await sql(TABLES)
    await bench.shell(
      'db',
      `(while [ ! -f /tmp/end ] && echo '${WRITE}'; do sleep 0.01; done | sh /sql shop) >/dev/null 2>&1 &`,
    )
    const before = await until(() => rows('a'), { within: 60_000 })
    const bytes = await bench.dump(dump)
    t.ok((await rows('a')) > before, 'the writer goes on')
    await bench.shell('db', 'touch /tmp/end')
    const flawed = [bytes, Buffer.from('SELECT * FROM missing;\nSELECT 1;\n')]
    if (triesErrors)
      await t.rejects(bench.load(dump, flawed, { keptFiles }), /exit code.*(missing|incomplete)/)
    const goesOn = triesErrors && dump.server !== undefined
    const places = await bench.load(dump, goesOn ? flawed : [bytes], { keptFiles, goesOn })
    t.match(String(bench.loadErrors), goesOn ? /gone on after 1 error: \[ERROR.*missing/ : /^null$/)
    t.match(await bench.switchTo(places), { state: 'ready', places })
    t.ok((await rows('a')) >= before)
    t.equal(await rows('a'), await rows('z'), 'no transaction is torn')
  }
  return { bench, sql, restore }
}

const POSTGRES = {
  user: 'postgres',
  stop_signal: 'SIGINT',
  environment: { POSTGRES_USER: 'The-Shop', POSTGRES_PASSWORD_FILE: '/run/secrets/key', PGHOST: 'db' },
}

t.test('postgres', { timeout: 300_000 }, async (t) => {
  const { bench, sql, restore } = await database(t, { ...SERVERS.postgres, init: NEEDS_NETWORK }, POSTGRES)
  await sql(`ALTER DATABASE seed IS_TEMPLATE false; DROP DATABASE seed; DROP ROLE seed;
    CREATE ROLE later LOGIN PASSWORD 'x' IN ROLE app; CREATE DATABASE second OWNER later ALLOW_CONNECTIONS false;
    CREATE TABLE notes AS VALUES ('DROP ROLE x;'), ('CREATE ROLE é;'), ('DROP DATABASE postgres;'),
      ('SELECT pg_catalog.set_config(''search_path'', '''', false);');`)
  await t.rejects(bench.dump(parseDump('db', 'postgres', undefined)), /would lack the database second/)
  await sql('ALTER DATABASE second ALLOW_CONNECTIONS true')
  const all =
    'SELECT datname, datdba::regrole FROM pg_database ORDER BY 1; SELECT rolname, rolpassword FROM pg_authid ORDER BY 1; TABLE notes;'
  const before = await sql(all)
  await restore('postgres')
  t.equal(await sql(all), before)
})

const hasCron = readdirSync('/usr/lib/postgresql').some((version) =>
  existsSync(`/usr/lib/postgresql/${version}/lib/pg_cron.so`),
)
t.test('postgres-extensions', { timeout: 300_000, skip: !hasCron && 'needs pg_cron' }, async (t) => {
  const moved = { OPTIONS: '-p 5544 -k /tmp', CLIENT: '-p 5544 -h /tmp' }
  const environment = { ...POSTGRES.environment, ...moved }
  const { bench, sql, restore } = await database(t, SERVERS.postgres, { ...POSTGRES, environment })
  await sql("ALTER SYSTEM SET shared_preload_libraries = 'pg_cron'; ALTER SYSTEM SET work_mem = '77MB';")
  await bench.shell(
    'db',
    "cd /data/pg; echo '# tightened' >>pg_hba.conf; mkdir mine; echo kept >mine/by-hand.sql",
  )
  await bench.copy.restart('db')
  await sql(`CREATE EXTENSION unaccent; CREATE EXTENSION earthdistance CASCADE;
    CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent($1)';
    CREATE TABLE places (name text, lat float, lon float, at earth GENERATED ALWAYS AS (ll_to_earth(lat, lon)) STORED);
    INSERT INTO places VALUES ('Orleans', 47.9, 1.9);
    CREATE INDEX by_name ON places (plain(name)); CREATE INDEX by_place ON places USING gist (ll_to_earth(lat, lon));
    CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM places';
    CREATE MATERIALIZED VIEW totals AS SELECT total();
    \\connect postgres
    CREATE EXTENSION pg_cron; SELECT cron.schedule('0 3 1 1 *', 'SELECT 1');`)
  const all = `TABLE places; TABLE totals; SELECT indexname FROM pg_indexes WHERE tablename = 'places' ORDER BY 1;
    SHOW work_mem; SHOW cron.max_running_jobs;
    \\connect postgres
    SELECT schedule FROM cron.job;`
  const files = 'cd /data/pg; cat postgresql.auto.conf mine/*; tail -n 1 pg_hba.conf; stat -c "%U %a" *.conf'
  const before = [await sql(all), await bench.shell('db', files)]
  await restore('postgres', false)
  t.same([await sql(all), await bench.shell('db', files)], before)
})

/** Each way in which the official images and linuxserver's set up their users. */
const MARIADB_LOGINS = {
  mariadb: { MARIADB_ROOT_PASSWORD_FILE: '/run/secrets/key', MYSQL_HOST: 'db' },
  'mariadb-random-root': RANDOM_ROOT,
  'mariadb-hashed-root': {
    // The hash of the secret `key`.
    MARIADB_ROOT_PASSWORD_HASH: '*744919461F7DA42011DBD4B95E2D96346910D427',
    MARIADB_USER: 'app',
    MARIADB_PASSWORD: 'of-the-app',
  },
  'mariadb-empty-root': {
    MARIADB_ALLOW_EMPTY_ROOT_PASSWORD: '1',
    ROOT: '',
    OPTIONS: '--socket=/tmp/elsewhere',
  },
  'mariadb-linuxserver': { MYSQL_ROOT_PASSWORD: 'only-from-afar', ROOT: '' },
}
for (const [name, environment] of Object.entries(MARIADB_LOGINS)) {
  t.test(name, { timeout: 300_000 }, async (t) => {
    const { bench, sql, restore } = await database(t, SERVERS.mariadb, { user: 'nobody', environment })
    await sql("DROP TABLE seed; CREATE DATABASE second; CREATE TABLE notes SELECT x'00ff0d0a' AS b;")
    if (!/random|hashed/.test(name))
      await sql(
        "GRANT SELECT ON second.* TO later IDENTIFIED BY 'x'; CREATE FUNCTION f() RETURNS int RETURN 1;",
      )
    else {
      await t.rejects(bench.dump(parseDump('db', 'mysql', undefined)), /cannot read all databases/)
      await sql('DROP DATABASE second; ALTER TABLE notes ENGINE = MyISAM;')
    }
    if (/hashed/.test(name)) await sql('CREATE VIEW of_root AS SELECT b FROM notes;')
    const all = `SHOW DATABASES; SHOW TABLES LIKE 'seed'; SELECT hex(b) FROM notes; SELECT count(*) FROM mysql.proc;
      SELECT DISTINCT user, password FROM mysql.user WHERE user <> 'healthcheck' ORDER BY 1, 2;`
    const before = await sql(all)
    await restore('mariadb', name === 'mariadb')
    t.equal(await sql(all), before)
  })
}

t.test('mariadb-init-scripts', { timeout: 300_000 }, async (t) => {
  const scripts = {
    ...SERVERS.mariadb,
    start: `ROOT=\${MYSQL_ROOT_PASSWORD:-$(cat /proc/sys/kernel/random/uuid)}\n${SERVERS.mariadb.start}`,
    client: 'MYSQL_PWD=of-the-app mariadb -uapp -NB $1',
    // Docker keeps no order between the two streams of a container, so the numbers go to that of the error.
    init: `MYSQL_PWD=$ROOT mariadb -uroot shop -e 'CREATE VIEW of_root AS SELECT n FROM seed'; seq 1000 >&2; ${NEEDS_NETWORK}`,
  }
  const { bench, sql } = await database(t, scripts, { user: 'nobody', environment: RANDOM_ROOT })
  await sql('INSERT INTO seed VALUES (7);')
  await bench.shell('db', "cd /data/my; echo '# kept' | tee .my.cnf tls.key .my-healthcheck.cnf")
  const { dump, keptFiles } = await bench.withServer(parseDump('db', 'mariadb', undefined))
  t.same(dump.server?.kept, ['.my.cnf', 'tls.key'])
  const places = await bench.load(dump, [await bench.dump(dump)], { keptFiles })
  t.match(bench.loadErrors, /^"db" has loaded its dump at the second start.*eth0/)
  t.match(await bench.switchTo(places), { state: 'ready', places })
  t.equal(await sql('SELECT n FROM of_root;'), '7')
  t.equal(await bench.shell('db', 'cd /data/my; cat .my.cnf tls.key'), '# kept\n# kept')
})

t.test('mariadb-wrong-hash', { timeout: 300_000 }, async (t) => {
  const environment = { ...MARIADB_LOGINS['mariadb-hashed-root'], MARIADB_ROOT_PASSWORD_HASH: 'plain' }
  const { bench } = await database(t, SERVERS.mariadb, { user: 'nobody', environment })
  const dump = parseDump('db', 'mariadb', undefined)
  await t.rejects(
    bench.load(dump, [await bench.dump(dump)], { goesOn: true }),
    /MARIADB_ROOT_PASSWORD_HASH is not the hash of a password/,
  )
})

t.test('mariadb-without-login', { timeout: 300_000 }, async (t) => {
  const { bench } = await database(t, SERVERS.mariadb, {
    user: 'nobody',
    environment: { MARIADB_RANDOM_ROOT_PASSWORD: '1' },
  })
  await t.rejects(
    bench.dump(parseDump('db', 'mariadb', undefined)),
    /Access denied.*MYSQL_USER and MYSQL_PASSWORD, or use --stop/,
  )
})

const MYSQL_LOGINS = {
  mysql: { MYSQL_ROOT_PASSWORD_FILE: '/run/secrets/key' },
  'mysql-random-root': RANDOM_ROOT,
  'mysql-empty-root': { MYSQL_ALLOW_EMPTY_PASSWORD: '1', ROOT: '' },
  'mysql-expired-root': { MYSQL_ROOT_PASSWORD_FILE: '/run/secrets/key', MYSQL_ONETIME_PASSWORD: '1', ...APP },
}
for (const [name, login] of Object.entries(MYSQL_LOGINS)) {
  t.test(name, { timeout: 300_000, skip }, async (t) => {
    const environment = { ...login, PATH: MYSQL_PATH }
    const { bench, sql, restore } = await database(t, SERVERS.mysql, { user: 'nobody', environment })
    await sql(
      "DROP TABLE seed; CREATE DATABASE `-it's *`; CREATE TABLE notes SELECT x'00ff0d0a' AS b; SET PERSIST max_connections = 77;",
    )
    const all = "SHOW DATABASES; SHOW TABLES LIKE 'seed'; SELECT hex(b) FROM notes; SELECT @@max_connections;"
    const before = await sql(all)
    t.match((await bench.dump(parseDump('db', 'mysql', undefined))).toString(), /INSERT INTO `notes`/)
    await restore('mysql', name === 'mysql')
    t.equal(await sql(all), before)

    const dumpWith = async (script: string): Promise<Buffer> => {
      await bench.shell(
        'db',
        `cd /tmp/bin; rm mariadb-dump; echo '${script}' >mariadb-dump; chmod +x mariadb-dump`,
      )
      return bench.dump(parseDump('db', 'mysql', undefined))
    }
    await t.rejects(
      dumpWith('/usr/src/clients/bin/mysqldump "$@" | grep -v shop'),
      /lacks the database `shop`/,
    )
    await t.rejects(dumpWith('/usr/src/clients/bin/mysqldump "$@"; echo broken >&2; exit 2'), /broken/)
  })
}

t.test('server-ends', { timeout: 300_000 }, async (t) => {
  const start = "until [ -f /tmp/end ]; do sleep 0.1; done; sleep 1; echo 'no password'; exit 3"
  const { bench } = await database(t, { start, client: '', ready: 'true' }, { stop_signal: 'SIGKILL' })
  await t.rejects(
    bench.load(parseDump('db', 'true', 'touch /tmp/end; kill -9 $$'), []),
    /the service has ended with exit code 3: no password/,
  )
})

for (const mode of ['wal', 'delete']) {
  t.test(`sqlite-${mode}`, { timeout: 300_000 }, async (t) => {
    const path = "/data/it's a.db"
    const client = `setpriv --reuid 70 --regid 71 --clear-groups sqlite3 -bail -cmd '.timeout 60000' "${path}"`
    const { bench, sql, restore } = await database(
      t,
      { start: 'sleep 600', client, ready: 'true' },
      { stop_signal: 'SIGKILL' },
    )
    await sql(
      `PRAGMA journal_mode = ${mode}; PRAGMA user_version = 7; CREATE TABLE big AS SELECT randomblob(50000000);`,
    )
    await bench.shell('db', 'chmod 640 /data/*')
    await t.rejects(bench.dump(parseDump('db', 'sqlite:/data/typo', undefined)), /not a regular file/)
    await t.rejects(bench.load(parseDump('db', 'sqlite:/tmp/db', undefined), []), /not in a writable volume/)
    await t.rejects(bench.dump(parseDump('db', 'sqlite:/start', undefined)), /mounted as a single file/)
    await restore(`sqlite:${path}`)
    t.equal(await sql('PRAGMA journal_mode; PRAGMA user_version; PRAGMA integrity_check;'), `${mode}\n7\nok`)
    await bench.dump(parseDump('db', `sqlite:${path}`, undefined))
    t.equal(await bench.shell('db', "ls /tmp; stat -c '%u:%g %a' /data/*"), '70:71 640')
  })
}
