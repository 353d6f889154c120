# A cache in front of an application without state. Two copies run, and a third while they use over 70 % of a core.
#
#   $ sudo constellation deploy ./cached-clock --copies 2..3 --cpu 70

services:
  cache:
    image: nginx:stable-alpine
    volumes:
      - ./cache.conf:/etc/nginx/conf.d/default.conf:ro
      # Without a name, so that the old and the new container of an update each have their own.
      - /var/cache/nginx
    depends_on: [clock]
    labels:
      traefik.enable: "true"
      traefik.http.routers.cached-clock.rule: Host(`${DOMAIN:-clock.example.com}`)

  clock:
    image: busybox:stable
    command: httpd -f -p 8080 -h /www
    user: nobody
    init: true
    volumes:
      - ./www:/www:ro

x-constellation:
  # Without this line the cache would be data, and keep the project on one host.
  disposable: [cache:/var/cache/nginx]
