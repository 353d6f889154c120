# A job brings the database up to date and makes the page from it, before the site starts. Add a file to migrations/ and deploy again.
# If the job fails, the version is rolled back. That does not undo a migration, so each one is a transaction.
#
#   $ sudo constellation deploy ./price-list

services:
  web:
    image: nginx:stable-alpine
    volumes:
      - pages:/usr/share/nginx/html:ro
    depends_on:
      migrate:
        # This makes it a job.
        condition: service_completed_successfully
    healthcheck:
      test: wget -qO /dev/null http://127.0.0.1/
      interval: 3s
    labels:
      traefik.enable: "true"
      traefik.http.routers.price-list.rule: Host(`${DOMAIN:-prices.example.com}`)

  migrate:
    image: postgres:15-alpine
    command: sh /migrate.sh
    environment:
      PGHOST: db
      PGUSER: postgres
    volumes:
      - ./migrate.sh:/migrate.sh:ro
      - ./migrations:/migrations:ro
      - pages:/pages
    # Takes the place of the image's VOLUME, which would count as data.
    tmpfs: /var/lib/postgresql/data
    networks: [database]
    depends_on:
      db:
        condition: service_healthy

  db:
    image: postgres:15-alpine
    environment:
      # No password: only the job and the host itself reach this network. The example "counter" shows a secret.
      POSTGRES_HOST_AUTH_METHOD: trust
    volumes:
      - database:/var/lib/postgresql/data
    networks: [database]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 3s
      start_period: 1m

networks:
  database:
    internal: true

volumes:
  database:
  pages:

x-constellation:
  # The job makes them anew, so a move need not copy them.
  disposable: [pages]
