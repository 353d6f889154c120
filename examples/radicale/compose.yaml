# Radicale, a server for calendars and contacts (CalDAV and CardDAV). Sign in as "admin".
#
#   $ sudo constellation secrets set radicale_password --generate --show
#   $ sudo constellation deploy ./radicale --on n1 --standby-on n2 --domain calendar.example.com
#   $ sudo constellation projects backup radicale --to n3

services:
  radicale:
    image: ghcr.io/kozea/radicale:3.9.4
    # The list of users holds the password in clear text, so it stays in memory.
    entrypoint:
      - sh
      - -ec
      - |
        password=$$(cat /run/secrets/radicale_password)
        echo "admin:$$password" >/dev/shm/users
        exec /app/bin/python /app/bin/radicale --hosts 0.0.0.0:5232 --logging-level warning \
          --auth-type htpasswd --auth-htpasswd-filename /dev/shm/users --auth-htpasswd-encryption plain
    secrets: [radicale_password]
    expose: [5232]
    volumes:
      - data:/var/lib/radicale
    healthcheck:
      test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:5232/.web/"]
      interval: 10s
      start_period: 1m

volumes:
  data:

secrets:
  radicale_password:
    external: true
