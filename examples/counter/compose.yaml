# Counts visits in Redis. The volume keeps the project on one host, until "constellation projects move" takes both to another.
# Setting the secret again gives both services the new password.
#
#   $ od -An -N16 -tx1 /dev/urandom | tr -d ' \n' | sudo constellation secrets set counter_password
#   $ sudo constellation deploy ./counter

services:
  web:
    image: busybox:stable
    command: httpd -f -p 8080 -h /www
    user: nobody
    init: true
    volumes:
      - ./www:/www:ro
    secrets: [counter_password]
    depends_on:
      db:
        condition: service_healthy
    labels:
      traefik.enable: "true"
      traefik.http.routers.counter.rule: Host(`${DOMAIN:-counter.example.com}`)
      traefik.http.services.counter.loadbalancer.server.port: "8080"

  db:
    image: redis:7-alpine
    user: redis
    # The password goes through a file, because everybody on the host can read the arguments of a process.
    command:
      - sh
      - -ec
      - |
        echo "requirepass $$(cat /run/secrets/counter_password)" >/tmp/redis.conf
        exec redis-server /tmp/redis.conf --appendonly yes --appendfsync always
    volumes:
      - data:/data
    secrets: [counter_password]
    healthcheck:
      test: REDISCLI_AUTH=$$(cat /run/secrets/counter_password) redis-cli ping | grep -q PONG
      interval: 3s

volumes:
  data:

secrets:
  counter_password:
    external: true
