/* The containers run the databases of this machine's `/usr`. Their scripts initialise in the same steps as the official images. */
import { execFileSync } from 'node:child_process'
import { chmodSync, copyFileSync, existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { dumpOf } from '../../../providers/projects/backups/dumps/recipes.ts'
import { until } from '../../until.ts'
import { RealEngine } from '../docker/engine.ts'
import { Bench, IMAGE } from './bench.ts'
import { file } from './files.ts'

const POSTGRES = `PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -1):$PATH
if [ ! -d /data/pg ]; then
  initdb -N -U "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE" -A scram-sha-256 /data/pg
  pg_ctl -D /data/pg -o "-c listen_addresses=''" -w start
  echo 'CREATE DATABASE shop; CREATE DATABASE seed IS_TEMPLATE true; CREATE ROLE seed; CREATE ROLE app' | sh /sql postgres
  sleep 2
  pg_ctl -D /data/pg -w stop
fi
exec postgres -D /data/pg`
const MARIADB = `server='--datadir=/data/my --innodb-log-file-size=8M --skip-name-resolve'
if [ ! -d /data/my ]; then
  mariadb-install-db $server --auth-root-authentication-method=normal --skip-test-db
  mariadbd $server --skip-networking &
  until mariadb -h localhost -uroot -e 'DO 1'; do sleep 0.2; done
  cat /proc/sys/kernel/random/uuid >/data/check
  mariadb -h localhost -uroot -e "CREATE DATABASE shop; GRANT ALL ON shop.* TO app IDENTIFIED BY 'of-the-app';
    CREATE TABLE shop.seed (n int); CREATE USER healthcheck IDENTIFIED BY '$(cat /data/check)';
    SET PASSWORD = PASSWORD('$(cat /run/secrets/key)')"
  sleep 2
  kill $!; wait
fi
exec mariadbd $server`
/** The recipe prefers the names of MariaDB's programs, which `/usr` has too, so here they lead to those of MySQL. */
const MYSQL = `mkdir -p /tmp/bin
ln -sf /usr/src/clients/bin/mysql /tmp/bin/mariadb
ln -sf /usr/src/clients/bin/mysqldump /tmp/bin/mariadb-dump
server='--no-defaults --datadir=/data/my --socket=/tmp/mysql.sock --mysqlx=OFF --innodb-redo-log-capacity=8M'
if [ ! -d /data/my ]; then
  mysqld $server --initialize-insecure
  mysqld $server --skip-networking &
  until mysql -uroot -e 'DO 1'; do sleep 0.2; done
  mysql -uroot -e "CREATE DATABASE shop; CREATE USER app IDENTIFIED BY 'of-the-app'; GRANT ALL ON shop.* TO app;
    GRANT ALL ON \\\`-it's *\\\`.* TO app; CREATE TABLE shop.seed (n int); SET PASSWORD = '$(cat /run/secrets/key)'"
  kill $!; wait
fi
exec mysqld $server`
const RANDOM_ROOT = { MYSQL_RANDOM_ROOT_PASSWORD: '1', MYSQL_USER: 'app', MYSQL_PASSWORD: 'of-the-app' }
const TABLES = 'CREATE TABLE a (n int); CREATE TABLE z (n int);'
const WRITE = 'BEGIN; INSERT INTO a VALUES (1); INSERT INTO z VALUES (1); COMMIT;'

t.setTimeout(900_000)
const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
const engine = new RealEngine('docker', ['--iptables=false', ...limits])
t.teardown(() => engine.close())
await engine.start()
const root = join(engine.folder, 'root')
for (const path of ['etc', 'var', 'tmp', 'data', 'run/postgresql', 'run/mysqld']) {
  mkdirSync(join(root, path), { recursive: true })
  chmodSync(join(root, path), 0o777)
}
for (const path of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${path}`, join(root, path))
symlinkSync('../run', join(root, 'var/run'))
for (const path of ['/etc/passwd', '/etc/group']) copyFileSync(path, join(root, path))
execFileSync('docker', ['-H', `unix://${engine.socket}`, 'import', '-', IMAGE], {
  input: execFileSync('tar', ['-cC', root, '.']),
})

/** Runs the service `db`. `client` is a script that reads SQL, and `ready` a command for the health check. */
async function database(t: Test, scripts: Record<'start' | 'client' | 'ready', string>, more: object) {
  const bench = new Bench(engine, t.name)
  t.teardown(() => bench.run(null).then(() => bench.stop()))
  await bench.start()
  bench.secrets.set('r1', Buffer.from('a "long" $ecret\n'))
  const db = {
    ...{ image: IMAGE, command: ['sh', '-e', '/start'], secrets: ['key'], ...more },
    volumes: ['/usr:/usr:ro', './start:/start:ro', './client:/sql:ro', 'data:/data'],
    healthcheck: { test: scripts.ready, interval: '1s', retries: 120 },
  }
  const compose = file({ db }, { volumes: { data: {} }, secrets: { key: { external: true } } })
  t.match(await bench.run(await bench.add(compose, scripts, { key: 'r1' })), { state: 'ready', text: /^$/ })
  const sql = (text: string): Promise<string> => bench.shell('db', `sh /sql shop <<'END'\n${text}\nEND`)
  const rows = async (table: string): Promise<number> => Number(await sql(`SELECT count(*) FROM ${table};`))
  /** Dumps under a writer, and continues on the loaded data. */
  const restore = async (spec: string): Promise<void> => {
    const dump = dumpOf('db', spec, undefined)
    await sql(TABLES)
    await bench.shell(
      'db',
      `(while [ ! -f /tmp/end ] && echo '${WRITE}'; do sleep 0.01; done | sh /sql shop) >/dev/null 2>&1 &`,
    )
    const before = await until(() => rows('a'), { within: 60_000 })
    const bytes = await bench.dump(dump)
    t.ok((await rows('a')) > before, 'the writer goes on')
    await bench.shell('db', 'touch /tmp/end')
    await t.rejects(
      bench.load(dump, [bytes, Buffer.from('SELECT * FROM missing;\nSELECT 1;\n')]),
      /exit code.*(missing|incomplete)/,
    )
    const places = await bench.load(dump, [bytes])
    t.match(await bench.switchTo(places), { state: 'ready', places })
    t.ok((await rows('a')) >= before)
    t.equal(await rows('a'), await rows('z'), 'no transaction is torn')
  }
  return { bench, sql, restore }
}

t.test('postgres', { timeout: 300_000 }, async (t) => {
  const client =
    'PGHOST= PGPASSWORD=$(cat /run/secrets/key) psql -qAt -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" $1'
  const environment = { POSTGRES_USER: 'The-Shop', POSTGRES_PASSWORD_FILE: '/run/secrets/key', PGHOST: 'db' }
  const { sql, restore } = await database(
    t,
    { start: POSTGRES, client, ready: 'pg_isready -h 127.0.0.1' },
    { user: 'postgres', stop_signal: 'SIGINT', environment },
  )
  await sql(`ALTER DATABASE seed IS_TEMPLATE false; DROP DATABASE seed; DROP ROLE seed;
    CREATE ROLE later LOGIN PASSWORD 'x' IN ROLE app; CREATE DATABASE second OWNER later;
    CREATE TABLE notes AS VALUES ('DROP ROLE x;'), ('CREATE ROLE é;');`)
  const all =
    'SELECT datname, datdba::regrole FROM pg_database ORDER BY 1; SELECT rolname, rolpassword FROM pg_authid ORDER BY 1; TABLE notes;'
  const before = await sql(all)
  await restore('postgres')
  t.equal(await sql(all), before)
})

for (const [name, environment] of Object.entries({
  mariadb: { MARIADB_ROOT_PASSWORD_FILE: '/run/secrets/key', MYSQL_HOST: 'db' },
  'random-root': RANDOM_ROOT,
})) {
  t.test(name, { timeout: 300_000 }, async (t) => {
    const client = 'MYSQL_PWD=$(cat /run/secrets/key) mariadb -h localhost -uroot -NB $1'
    const ready = 'MYSQL_PWD=`cat /data/check` mariadb -h 127.0.0.1 -u healthcheck -e "DO 1"'
    const { bench, sql, restore } = await database(
      t,
      { start: MARIADB, client, ready },
      { user: 'nobody', environment },
    )
    await sql("DROP TABLE seed; CREATE DATABASE second; CREATE TABLE notes SELECT x'00ff0d0a' AS b;")
    if (name === 'mariadb')
      await sql(
        "GRANT SELECT ON second.* TO later IDENTIFIED BY 'x'; CREATE FUNCTION f() RETURNS int RETURN 1;",
      )
    else {
      await t.rejects(bench.dump(dumpOf('db', 'mysql', undefined)), /cannot read all databases/)
      await sql('DROP DATABASE second; ALTER TABLE notes ENGINE = MyISAM;')
    }
    const all = `SHOW DATABASES; SHOW TABLES LIKE 'seed'; SELECT hex(b) FROM notes; SELECT count(*) FROM mysql.proc;
      SELECT DISTINCT user, password FROM mysql.user WHERE user <> 'healthcheck' ORDER BY 1, 2;`
    const before = await sql(all)
    await restore('mariadb')
    t.equal(await sql(all), before)
  })
}

/** The installation on the `PATH` that has this program. MariaDB uses the names `mysqld` and `mysqldump` too, so they prove nothing. */
function prefixWith(program: string): string | undefined {
  const folder = process.env.PATH?.split(delimiter).find((each) => existsSync(join(each, program)))
  return folder === undefined ? undefined : dirname(folder)
}

const [server, clients] = [prefixWith('ibd2sdi'), prefixWith('mysql_config_editor')]
const skip = server && clients ? false : "needs Oracle's MySQL: mysql-server and mysql-client of conda-forge"
if (server && clients) {
  // The container that loads a dump gets no host folders but those of the system. These mounts end with the test's namespace.
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/usr/src'])
  execFileSync('mount', ['--mkdir', '--bind', server, '/usr/src/server'])
  execFileSync('mount', ['--mkdir', '--bind', clients, '/usr/src/clients'])
}
for (const [name, login] of Object.entries({
  mysql: { MYSQL_ROOT_PASSWORD_FILE: '/run/secrets/key' },
  'mysql-random-root': RANDOM_ROOT,
})) {
  t.test(name, { timeout: 300_000, skip }, async (t) => {
    const client = 'MYSQL_PWD=$(cat /run/secrets/key) mysql -uroot -NB $1'
    const ready = 'MYSQL_PWD=of-the-app mysql -h 127.0.0.1 -u app -e "DO 1"'
    const { bench, sql, restore } = await database(
      t,
      { start: MYSQL, client, ready },
      {
        user: 'nobody',
        environment: { ...login, PATH: '/tmp/bin:/usr/src/server/bin:/usr/src/clients/bin:/usr/bin' },
      },
    )
    await sql("DROP TABLE seed; CREATE DATABASE `-it's *`; CREATE TABLE notes SELECT x'00ff0d0a' AS b;")
    const all = "SHOW DATABASES; SHOW TABLES LIKE 'seed'; SELECT hex(b) FROM notes;"
    const before = await sql(all)
    t.match((await bench.dump(dumpOf('db', 'mysql', undefined))).toString(), /INSERT INTO `notes`/)
    await restore('mysql')
    t.equal(await sql(all), before)

    const dumpWith = async (script: string): Promise<Buffer> => {
      await bench.shell(
        'db',
        `cd /tmp/bin; rm mariadb-dump; echo '${script}' >mariadb-dump; chmod +x mariadb-dump`,
      )
      return bench.dump(dumpOf('db', 'mysql', undefined))
    }
    await t.rejects(
      dumpWith('/usr/src/clients/bin/mysqldump "$@" | grep -v shop'),
      /lacks the database `shop`/,
    )
    await t.rejects(dumpWith('/usr/src/clients/bin/mysqldump "$@"; echo broken >&2; exit 2'), /broken/)
  })
}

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
    await t.rejects(bench.dump(dumpOf('db', 'sqlite:/data/typo', undefined)), /not a regular file/)
    await t.rejects(bench.load(dumpOf('db', 'sqlite:/tmp/db', undefined), []), /not in a writable volume/)
    await t.rejects(bench.dump(dumpOf('db', 'sqlite:/start', undefined)), /mounted as a single file/)
    await restore(`sqlite:${path}`)
    t.equal(await sql('PRAGMA journal_mode; PRAGMA user_version; PRAGMA integrity_check;'), `${mode}\n7\nok`)
    await bench.dump(dumpOf('db', `sqlite:${path}`, undefined))
    t.equal(await bench.shell('db', "ls /tmp; stat -c '%u:%g %a' /data/*"), '70:71 640')
  })
}
