/* The shell scripts of the recipes. They run in the database's own image, so they use only what both BusyBox and Debian have. */

/**
 * `setting NAME...` prints the first of these variables that is set, either directly or through `NAME_FILE`. Each recipe defines `sql`,
 * and a query `$probe` that tells its final server from the temporary one.
 */
const COMMON = `set -e
fail() { echo "$*" >&2; exit 1; }
setting() {
  for name; do
    eval "value=\\$$name file=\\$\${name}_FILE"
    if [ -n "$value" ]; then printf %s "$value"; return; fi
    if [ -n "$file" ]; then cat "$file"; return; fi
  done
}
require_ready() {
  answer=$(sql "$probe")
  [ "$answer" = ready ] || fail "the server does not listen on TCP, which a restore waits for; let it listen on localhost, or use --stop"
}
await() {
  tries=0
  until answer=$(sql "$probe" 2>&1 </dev/null) && [ "\${answer%ready}" != "$answer" ]; do
    [ $((tries += 1)) -lt 600 ] || fail "the server does not listen on TCP after 10 minutes: $answer"
    sleep 1
  done
}`

/** A `PGHOST` from an env file that is shared with the application could lead to another server. */
const POSTGRES_LOGIN = `${COMMON}
command -v pg_dumpall >/dev/null || fail "the image has no pg_dumpall; name the service that runs PostgreSQL"
case $PGHOST in /*) ;; *) unset PGHOST ;; esac
unset PGHOSTADDR PGSERVICE
PGUSER=$(setting POSTGRES_USER)
PGPASSWORD=$(setting POSTGRES_PASSWORD PGPASSWORD)
export PGUSER="\${PGUSER:-postgres}" PGPASSWORD
client() { psql -XqAtw -v ON_ERROR_STOP=1 -v VERBOSITY=terse -d postgres "$@"; }
sql() { client -c "$1"; }
probe="SELECT 'ready' WHERE current_setting('listen_addresses') <> ''"`

/**
 * The image initialises an empty folder with a temporary server that does not listen on TCP. The load waits for the final server, and
 * drops what the initialisation has created. The superuser cannot be dropped, so its `CREATE ROLE` is the only error that is tolerated.
 */
export const POSTGRES = {
  command: `${POSTGRES_LOGIN}
require_ready
exec pg_dumpall --no-password --clean --if-exists`,
  load: `${POSTGRES_LOGIN}
await
client <<'SQL'
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname), format('DROP DATABASE %I', datname)
  FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \\gexec
SELECT format('DROP OWNED BY %I CASCADE', rolname) FROM pg_roles WHERE oid >= 16384 AND rolname <> user \\gexec
\\connect template1
SELECT format('DROP OWNED BY %I CASCADE', rolname), format('DROP ROLE %I', rolname)
  FROM pg_roles WHERE oid >= 16384 AND rolname <> user \\gexec
SQL
{ LC_ALL=C sed '1,/^\\\\connect /{
/^DROP ROLE /d
s/^CREATE ROLE .*;$/DO $role$ BEGIN & EXCEPTION WHEN duplicate_object THEN END $role$;/
}' || kill $$; } | client >/dev/null
vacuumdb --no-password --all --analyze-only --quiet || true`,
} as const

/** If the password of root is random or given as a hash, only the application's user can log in. */
const MARIADB_LOGIN = `${COMMON}
program=$(command -v mariadb || command -v mysql) && dumper=$(command -v mariadb-dump || command -v mysqldump) ||
  fail "the image has no mariadb-dump or mysqldump; name the service that runs the database"
user=root
MYSQL_PWD=$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
if [ -n "$(setting MARIADB_RANDOM_ROOT_PASSWORD MYSQL_RANDOM_ROOT_PASSWORD MARIADB_ROOT_PASSWORD_HASH)" ]; then
  user=$(setting MARIADB_USER MYSQL_USER)
  MYSQL_PWD=$(setting MARIADB_PASSWORD MYSQL_PASSWORD)
fi
export MYSQL_PWD
login() {
  tool=$1
  shift
  "$tool" --protocol=socket --host=localhost --user="$user" --max-allowed-packet=1G --default-character-set=utf8mb4 "$@"
}
sql() { login "$program" -NBre "$1" </dev/null; }
probe="SELECT 'ready' FROM DUAL WHERE NOT @@skip_networking"
own="NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"`

/**
 * A transaction gives a consistent view of InnoDB only, so other tables need a lock. The load keeps the new `healthcheck` user,
 * whose random password the image has written to the data folder.
 *
 * For a user who cannot see the schema `mysql`, MySQL's `--all-databases` prints nothing and succeeds. So such a user names the
 * databases, and every dump must have a `USE` line for each database that the server lists.
 */
export const MARIADB = {
  command: `${MARIADB_LOGIN}
require_ready
names=$(sql "SELECT schema_name FROM information_schema.schemata WHERE schema_name $own AND schema_name NOT REGEXP '^(#mysql50#|ndbinfo$)'")
newline='
'
lock=--lock-all-tables
set -- --all-databases
if [ "$user" != root ]; then
  lock=--lock-tables
  folder=$(sql "SELECT @@datadir")
  seen=$(sql "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name $own")
  all=$(cd "$folder" && ls -d -- */ | grep -Evc '^(mysql|sys|performance_schema|lost.found|#.*)/')
  [ "$seen" -ge "$all" ] || fail "the user $user cannot read all databases; give the service the password of root, or use --stop"
  set -f
  IFS=$newline
  set -- --databases -- $names
fi
others=$(sql "SELECT COUNT(*) FROM information_schema.tables WHERE engine NOT IN ('InnoDB', 'MEMORY') AND table_schema $own")
[ "$others" != 0 ] || lock=--single-transaction
case $("$dumper" --help) in *set-gtid-purged*) set -- --set-gtid-purged=OFF "$@" ;; esac
exec 3>&1
dumped=$({
  { login "$dumper" --routines --events --hex-blob --no-tablespaces --quote-names "$lock" "$@" && echo complete >&4; } |
    LC_ALL=C sed '/^USE /w /dev/fd/4' >&3
} 4>&1)
case $newline$dumped$newline in *"$newline"complete"$newline"*) ;; *) exit 1 ;; esac
printf '%s\\n' "$names" | sed '/^$/d; s/\`/&&/g; s/.*/\`&\`/' | while IFS= read -r name; do
  case $dumped in *"USE $name;"*) ;; *) fail "the dump lacks the database $name; check the options of $dumper, or use --stop" ;; esac
done`,
  load: `${MARIADB_LOGIN}
await
[ "$user" != root ] || sql "SET GLOBAL max_allowed_packet = 1073741824"
before=$(sql "SELECT CONCAT('DROP DATABASE \\\`', REPLACE(schema_name, '\\\`', '\\\`\\\`'), '\\\`;') FROM information_schema.schemata WHERE schema_name $own")
after=
if sql "SELECT 1 FROM mysql.global_priv" >/dev/null 2>&1; then
  before="$before CREATE TEMPORARY TABLE mysql.kept SELECT * FROM mysql.global_priv WHERE user = 'healthcheck';"
  after="REPLACE INTO mysql.global_priv SELECT * FROM mysql.kept;"
fi
{ printf '%s\\n' "SET foreign_key_checks = 0; $before"; cat || kill $$; echo "$after"; } |
  login "$program" --binary-mode --comments >/dev/null`,
} as const

/**
 * Both expect the path in `$db`. The dump is one line with owner, mode and size, followed by the database file. Without the read
 * transaction, `.backup` would start over after each write. When SQLite runs as root, it gives `-wal` and `-shm` to the database's owner.
 */
export const SQLITE = {
  command: `set -e
fail() { echo "$*" >&2; exit 1; }
command -v sqlite3 >/dev/null || fail "the image has no sqlite3; add it to the image, or use --stop"
[ -f "$db" ] && [ ! -L "$db" ] || fail "$db is not a regular file; give the path of the database in the container"
if grep -qF " $db " /proc/self/mounts; then fail "$db is mounted as a single file; mount its folder, or use --stop"; fi
folder=$(mktemp -d 2>/dev/null || mktemp -d "$db-dump.XXXXXX")
trap 'rm -rf "$folder"' EXIT
cd "$folder"
sqlite3 -bail "$db" '.timeout 60000' 'BEGIN; SELECT count(*) FROM sqlite_master' '.backup copy' >/dev/null
head="$(stat -c '%u:%g %a' "$db") $(stat -c %s copy)"
exec <copy
rm -r "$folder"
echo "$head"
cat`,
  load: `set -e
read -r owner mode size
rm -f "$db" "$db-wal" "$db-shm" "$db-journal"
cat >"$db"
[ "$(stat -c %s "$db")" = "$size" ] || { echo "the dump of $db is incomplete" >&2; exit 1; }
chmod "$mode" "$db"
[ "$(id -u)" = 0 ] || { chgrp "\${owner#*:}" "$db" 2>/dev/null || true; exit; }
chown "$owner" "$db"`,
} as const
