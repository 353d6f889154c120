# A registry for container images. Sign in with "docker login -u admin registry.example.com", which needs HTTPS.
#
#   $ sudo constellation secrets set registry_password --generate --show
#   $ sudo constellation deploy ./registry --on n1 --standby-on n2 --domain registry.example.com
#   $ sudo constellation projects backup registry --to n3

services:
  # The registry accepts only bcrypt hashes, and its image has no program that computes one.
  users:
    image: httpd:2.4-alpine
    command: [sh, -c, htpasswd -Bic /auth/users admin </run/secrets/registry_password]
    secrets: [registry_password]
    volumes:
      - auth:/auth

  registry:
    image: registry:2.8.2
    depends_on:
      users:
        condition: service_completed_successfully
    environment:
      REGISTRY_AUTH: htpasswd
      REGISTRY_AUTH_HTPASSWD_REALM: registry
      REGISTRY_AUTH_HTPASSWD_PATH: /auth/users
    expose: [5000]
    volumes:
      - data:/var/lib/registry
      - auth:/auth:ro
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:5000/"]
      interval: 10s
      start_period: 1m

volumes:
  data:
  auth:

secrets:
  registry_password:
    external: true
