# The feed reader Miniflux on three hosts, and its PostgreSQL on n1 with a standby. Sign in as "admin".
#
#   $ sudo constellation secrets set miniflux_password --generate --show
#   $ sudo constellation secrets set miniflux_db_password --generate
#   $ sudo constellation deploy ./miniflux --on db=n1 --copies miniflux=3 --standby --domain feeds.example.com
#   $ sudo constellation projects backup miniflux --to n3

services:
  miniflux:
    image: miniflux/miniflux:2.2.6
    command: [sh, -c, "PGPASSWORD=$$(cat /run/secrets/miniflux_db_password) exec miniflux"]
    depends_on:
      db:
        condition: service_healthy
    environment:
      DATABASE_URL: postgres://miniflux@db/miniflux?sslmode=disable
      RUN_MIGRATIONS: 1
      CREATE_ADMIN: 1
      ADMIN_USERNAME: admin
      ADMIN_PASSWORD_FILE: /run/secrets/miniflux_password
    secrets: [miniflux_password, miniflux_db_password]
    expose: [8080]
    # The check asks the database, so it allows enough retries for a takeover.
    healthcheck:
      test: [CMD, miniflux, -healthcheck, auto]
      interval: 10s
      retries: 9

  db:
    image: postgres:15-alpine
    environment:
      POSTGRES_USER: miniflux
      # PostgreSQL reads this secret only when it creates the database.
      POSTGRES_PASSWORD_FILE: /run/secrets/miniflux_db_password
      POSTGRES_DB: miniflux
    secrets: [miniflux_db_password]
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, miniflux]
      interval: 10s
      start_period: 30s

volumes:
  db:

secrets:
  miniflux_password:
    external: true
  miniflux_db_password:
    external: true
