# Node-RED, an editor for automations. Sign in as "admin". The HTTP endpoints of your flows ask for the same password.
#
#   $ sudo constellation secrets set node_red_password --generate --show
#   $ sudo constellation deploy ./node-red --on n1 --standby-on n2 --domain flows.example.com
#   $ sudo constellation projects backup node-red --to n3

services:
  node-red:
    image: nodered/node-red:5.0.7
    command: [--settings, /etc/node-red/settings.cjs]
    secrets: [node_red_password]
    expose: [1880]
    volumes:
      - data:/data
      - ./settings.cjs:/etc/node-red/settings.cjs:ro
    # Without the settings the editor would be open to all, so the check fails unless it asks for a password.
    healthcheck:
      test: wget -qO- http://127.0.0.1:1880/auth/login | grep -q credentials
      interval: 10s
      start_period: 1m

volumes:
  data:

secrets:
  node_red_password:
    external: true
