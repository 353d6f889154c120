# A site on two hosts. Change a page and deploy again: the copies are replaced one after the other.
#
#   $ sudo constellation deploy ./static-site --copies 2

services:
  web:
    image: nginx:stable-alpine
    volumes:
      # Read-only, so the folder is shipped with each version.
      - ./site:/usr/share/nginx/html:ro
    labels:
      traefik.enable: "true"
      traefik.http.routers.static-site.rule: Host(`${DOMAIN:-site.example.com}`)
