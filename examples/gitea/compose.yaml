# Gitea, a Git server, with SQLite. Sign in as "gitea-admin". Git works over HTTP(S) only, and nobody can sign up.
#
#   $ sudo constellation secrets set gitea_password --generate --show
#   $ sudo constellation secrets set gitea_key --generate
#   $ sudo constellation deploy ./gitea --on n1 --standby-on n2 --domain git.example.com
#   $ sudo constellation projects backup gitea --to n3

services:
  gitea:
    image: gitea/gitea:1.25.5-rootless
    # This replaces the installer page, which would let the first visitor become the administrator.
    # Gitea takes a password only as an argument, so the host's process list shows it for a moment at the first start.
    command:
      - sh
      - -ec
      - |
        gitea migrate
        gitea admin user list --admin | grep -q '^[0-9]* .*@' ||
          gitea admin user create --admin --username gitea-admin --email admin@example.com \
            --password "$$(cat /run/secrets/gitea_password)" --must-change-password=false
        exec gitea web
    environment:
      GITEA__security__INSTALL_LOCK: "true"
      # Never change this secret: Gitea encrypts parts of its database with it.
      GITEA__security__SECRET_KEY_URI: file:/run/secrets/gitea_key
      GITEA__service__DISABLE_REGISTRATION: "true"
      GITEA__service__REQUIRE_SIGNIN_VIEW: "true"
      GITEA__server__DISABLE_SSH: "true"
      # Pages take the domain from the request. For the links in mail and webhooks, add GITEA__server__ROOT_URL.
      GITEA__server__PUBLIC_URL_DETECTION: auto
    secrets: [gitea_password, gitea_key]
    expose: [3000]
    volumes:
      - data:/var/lib/gitea
      - config:/etc/gitea
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:3000/api/healthz"]
      interval: 10s
      start_period: 1m

volumes:
  data:
  config:

secrets:
  gitea_password:
    external: true
  gitea_key:
    external: true
