# ntfy, which sends notifications to phones and browsers. Sign in as "admin". No topic is public.
#
#   $ sudo constellation secrets set ntfy_password --generate --show
#   $ sudo constellation deploy ./ntfy --on n1 --standby-on n2 --domain ntfy.example.com
#   $ sudo constellation projects backup ntfy --to n3

services:
  ntfy:
    image: binwiederhier/ntfy:v2.21.0
    # "ntfy user" fills an empty database, but does not create the file.
    entrypoint:
      - sh
      - -ec
      - |
        touch "$$NTFY_AUTH_FILE"
        NTFY_PASSWORD=$$(cat /run/secrets/ntfy_password) ntfy user add --role=admin --ignore-exists admin
        exec ntfy serve
    environment:
      NTFY_AUTH_FILE: /var/lib/ntfy/users.db
      # Without this option of SQLite, a power cut can undo the last message that ntfy has acknowledged.
      NTFY_CACHE_FILE: /var/lib/ntfy/messages.db?_sync=EXTRA
      NTFY_AUTH_DEFAULT_ACCESS: deny-all
      NTFY_ENABLE_LOGIN: "true"
      NTFY_BEHIND_PROXY: "true"
    secrets: [ntfy_password]
    expose: [80]
    volumes:
      - data:/var/lib/ntfy
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1/v1/health"]
      interval: 10s
      start_period: 1m

volumes:
  data:

secrets:
  ntfy_password:
    external: true
