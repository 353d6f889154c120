# The feed reader Miniflux on three hosts, and its PostgreSQL on n1 with a standby. Nothing in this file is about hosts.
# Sign in as "admin", with the password in the file that the first command writes.
#
#   $ (umask 077; od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >~/miniflux-password)
#   $ sudo constellation secrets set miniflux_password <~/miniflux-password
#   $ sudo constellation deploy ./miniflux --on db=n1 --copies miniflux=3 --standby

services:
  miniflux:
    image: miniflux/miniflux:latest
    depends_on:
      db:
        condition: service_healthy
    environment:
      DATABASE_URL: postgres://miniflux:${DB_PASSWORD:-example-only}@db/miniflux?sslmode=disable
      RUN_MIGRATIONS: 1
      CREATE_ADMIN: 1
      ADMIN_USERNAME: admin
      ADMIN_PASSWORD_FILE: /run/secrets/miniflux_password
    secrets: [miniflux_password]
    labels:
      traefik.enable: "true"
      traefik.http.routers.miniflux.rule: Host(`${DOMAIN:-feeds.example.com}`)

  # It publishes no port, but users of its hosts can reach it. Set DB_PASSWORD in .env before the first deploy.
  db:
    image: postgres:15-alpine
    environment:
      POSTGRES_USER: miniflux
      POSTGRES_PASSWORD: ${DB_PASSWORD:-example-only}
      POSTGRES_DB: miniflux
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: [CMD, pg_isready, -U, miniflux]
      interval: 10s
      start_period: 30s

volumes:
  db:

secrets:
  miniflux_password:
    external: true
