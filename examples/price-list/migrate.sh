#!/bin/sh
set -eu
sql() { psql --quiet --no-psqlrc --set ON_ERROR_STOP=1 "$@"; }

sql -c 'CREATE TABLE IF NOT EXISTS migrations (file text PRIMARY KEY)'
for file in /migrations/*.sql; do
  isDone=$(sql -At -c "SELECT count(*) FROM migrations WHERE file = '$file'")
  [ "$isDone" = 1 ] || sql --single-transaction -f "$file" -c "INSERT INTO migrations VALUES ('$file')"
done

# Renamed, so that the site never serves half a page.
sql --html -c 'SELECT * FROM prices ORDER BY item' >/pages/index.new
mv /pages/index.new /pages/index.html
