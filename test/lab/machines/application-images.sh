# The part of images.sh for the applications of examples/. Each entrypoint does only as much of the official one's work as the example needs.

# add PROGRAM PATH: adds a program of this machine's PATH under another path, and its libraries.
add() {
  program=$(unset -f "$1" && command -v "$1") || { echo "$1 is not on the PATH" >&2 && exit 1; }
  install -D "$program" "$2"
  ldd "$program" | grep -o '[[:space:]]/[^ ]*' | xargs -r cp -L --parents -t .
}

# name_user NAME HOME: renames the user and the group 1000.
name_user() {
  sed -i "s|^git:|$1:|; s|:/data/git:|:$2:|" etc/passwd etc/group
}

gitea_rootless() {
  begin /usr/bin/git /bin/bash
  add gitea app/gitea/gitea
  name_user git /var/lib/gitea/git
  cp -r --parents /usr/share/git-core .
  for name in git-upload-pack git-receive-pack; do ln -s git usr/bin/$name; done
  install -d -o 1000 -g 1000 var/lib/gitea etc/gitea
  printf '%s\n' '#!/bin/sh' 'exec /app/gitea/gitea -c /etc/gitea/app.ini "$@"' >usr/bin/gitea
  cat >entrypoint.sh <<'END'
#!/bin/sh -e
mkdir -p "$HOME"
[ -e /etc/gitea/app.ini ] || printf '%s\n' 'RUN_USER = git' '[repository]' "ROOT = $HOME/repositories" '[database]' 'DB_TYPE = sqlite3' \
  '[security]' 'SECRET_KEY =' "$(env | sed -n 's/^GITEA__\([a-z]*\)__\([A-Z_]*\)=/[\1]\n\2 = /p')" >/etc/gitea/app.ini
exec "$@"
END
  chmod 755 entrypoint.sh usr/bin/gitea
  tar --numeric-owner -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin GITEA_WORK_DIR=/var/lib/gitea HOME=/var/lib/gitea/git' -c 'USER 1000:1000' \
    -c 'VOLUME /var/lib/gitea /etc/gitea' -c 'EXPOSE 2222 3000' -c 'ENTRYPOINT ["/entrypoint.sh"]' - gitea/gitea:1.25.5-rootless
}

ntfy() {
  begin
  add ntfy usr/bin/ntfy
  tar -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin' -c 'EXPOSE 80' -c 'ENTRYPOINT ["ntfy"]' - binwiederhier/ntfy:v2.21.0
}

seaweedfs() {
  # weed needs the dynamic loader, although ldd does not list it.
  begin /usr/bin/true
  add weed usr/bin/weed
  name_user seaweed /home/seaweed
  mkdir data etc/seaweedfs
  printf '%s\n' '[leveldb2]' 'enabled = true' 'dir = "/data/filerldb2"' >etc/seaweedfs/filer.toml
  cat >entrypoint.sh <<'END'
#!/bin/sh -e
[ "$1" = server ]
shift
chown seaweed:seaweed /data
exec start-stop-daemon -S -c seaweed:seaweed -n none -a /usr/bin/weed -- -logtostderr=true server \
  -dir=/data -master.volumePreallocate -master.volumeSizeLimitMB=1024 "$@"
END
  chmod 755 entrypoint.sh
  tar -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin' -c 'WORKDIR /data' -c 'VOLUME /data' -c 'EXPOSE 8080 8333 8888 9333' \
    -c 'ENTRYPOINT ["/entrypoint.sh"]' - chrislusf/seaweedfs:4.18
}

radicale() {
  library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
  begin /usr/bin/python3 "$library"/lib-dynload/*.so
  tar -cC / --exclude 'config-3*' --exclude test "${library#/}" | tar -x
  cp -r "$RADICALE" app
  ln -s /usr/bin/python3 app/bin/python
  name_user radicale /var/lib/radicale
  install -d -o 1000 -g 1000 var/lib/radicale
  tar --numeric-owner -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin PYTHONPATH=/app' -c 'USER radicale' -c 'VOLUME /var/lib/radicale' \
    -c 'ENTRYPOINT ["/app/bin/python", "/app/bin/radicale"]' -c 'CMD ["--hosts", "0.0.0.0:5232,[::]:5232"]' - ghcr.io/kozea/radicale:3.9.4
}

node_red() {
  begin
  add "$NODE" usr/bin/node
  mkdir usr/src && cp -r "$NODE_RED" usr/src/node-red
  name_user node-red /usr/src/node-red
  install -d -o 1000 -g 1000 data
  tar --numeric-owner -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin NODE_PATH=/usr/src/node-red/node_modules:/data/node_modules' \
    -c 'USER node-red' -c 'WORKDIR /usr/src/node-red' -c 'EXPOSE 1880' \
    -c 'ENTRYPOINT ["node", "node_modules/node-red/red.js", "--userDir", "/data", "flows.json"]' - nodered/node-red:5.0.7
}

registry() {
  begin
  add docker-registry bin/registry
  mkdir -p etc/docker/registry var/lib/registry
  echo '{ version: 0.1, http: { addr: ":5000" }, storage: { filesystem: { rootdirectory: /var/lib/registry } } }' >etc/docker/registry/config.yml
  tar -c . | "$@" docker import -c 'ENV PATH=/bin' -c 'VOLUME /var/lib/registry' -c 'EXPOSE 5000' \
    -c 'ENTRYPOINT ["registry", "serve"]' -c 'CMD ["/etc/docker/registry/config.yml"]' - registry:2.8.2
}

httpd() {
  begin /usr/bin/htpasswd
  tar -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin' -c 'EXPOSE 80' - httpd:2.4-alpine
}

oauth2_proxy() {
  begin
  install "$OAUTH2_PROXY/oauth2-proxy" bin/
  tar -c . | "$@" docker import -c 'ENV PATH=/bin' -c 'ENTRYPOINT ["/bin/oauth2-proxy"]' - quay.io/oauth2-proxy/oauth2-proxy:v7.15.6-alpine
}

# PHP's own server stands in for Apache. As the official image does, it copies WordPress into an empty volume.
wordpress() {
  begin
  modules=$(cd "$WORDPRESS" && echo usr/lib/php/20*)
  extensions='mysqlnd mysqli ctype fileinfo iconv xml dom simplexml'
  php=$(chroot "$WORDPRESS" readlink -f /usr/bin/php)
  # shellcheck disable=SC2046
  from_system "$WORDPRESS" "${php#/}" usr/share/zoneinfo/UTC usr/share/zoneinfo/Etc $(for name in $extensions; do echo "$modules/$name.so"; done)
  ln -s "$php" usr/bin/php
  for name in $extensions; do echo "extension=$name"; done >etc/php.ini
  mkdir -p usr/src var/www/html
  chroot "$WORDPRESS" tar -chC /usr/share --exclude .htaccess --exclude akismet wordpress | tar -xC usr/src
  cat >usr/src/wordpress/wp-config.php <<'END'
<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $name) define("DB_$name", getenv("WORDPRESS_DB_$name"));
define('DB_CHARSET', 'utf8mb4');
$table_prefix = 'wp_';
eval(getenv('WORDPRESS_CONFIG_EXTRA') ?: '');
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
END
  cat >entrypoint.sh <<'END'
#!/bin/sh -e
[ -e index.php ] || cp -a /usr/src/wordpress/. .
trap exit TERM
php -S 0.0.0.0:80 &
wait
END
  chmod 755 entrypoint.sh
  tar --numeric-owner -c . | "$@" docker import -c 'ENV PATH=/usr/bin:/bin PHPRC=/etc PHP_CLI_SERVER_WORKERS=3' -c 'WORKDIR /var/www/html' \
    -c 'VOLUME /var/www/html' -c 'EXPOSE 80' -c 'CMD ["/entrypoint.sh"]' - wordpress:6
}
