#!/bin/sh
# Runs once, on a host that has only Debian's packages. It makes the images, since hosts reach no registry, and leaves in
# /layer the files that every host of the lab gets on top of Debian's. /mnt has the programs that Debian lacks.
set -eu

# image NAME PROGRAM CHANGE...: makes an image of the current folder, with BusyBox and the libraries of the program.
image() {
  name=$1
  mkdir -p bin etc tmp
  chmod 1777 tmp
  cp /bin/busybox bin/
  for applet in $(/bin/busybox --list); do [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"; done
  printf '%s\n' 'root:x:0:0::/root:/bin/sh' 'nobody:x:65534:65534::/:/bin/false' >etc/passwd
  printf '%s\n' 'root:x:0:' 'nogroup:x:65534:' >etc/group
  for library in $(ldd "$2" | grep -o '/[^ ]*') /lib*/ld-linux*; do cp -L --parents "$library" .; done
  shift 2
  for change; do set -- "$@" --change "$change" && shift; done
  tar -c . | docker import --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' "$@" - "$name"
}

cd "$(mktemp -d -p /var/tmp)" && chmod 755 .
install -D /mnt/traefik usr/local/bin/traefik
cp --parents /etc/ssl/certs/ca-certificates.crt .
# As in the official image, flags and subcommands go to Traefik, and any other word is a program.
cat >entrypoint.sh <<'END'
#!/bin/sh
case $1 in -* | healthcheck | version) set -- traefik "$@" ;; esac
exec "$@"
END
chmod 755 entrypoint.sh
image "$TRAEFIK_IMAGE" usr/local/bin/traefik 'ENTRYPOINT ["/entrypoint.sh"]' 'CMD ["traefik"]' 'EXPOSE 80'

cd "$(mktemp -d -p /var/tmp)" && chmod 755 .
install -D /usr/sbin/nginx usr/sbin/nginx
mkdir -p etc/nginx run var/lib/nginx var/log/nginx
# Each POST is reported to the container's own host, where the record outlives the container.
cat >etc/nginx/nginx.conf <<'END'
error_log stderr;
events {}
http {
  map $request_method $is_post { POST 1; default 0; }
  log_format post '$request_uri ';
  access_log syslog:server=172.17.0.1 post if=$is_post;
  server { listen 80; return 200 "nginx in $hostname\n"; }
}
END
image nginx usr/sbin/nginx 'CMD ["nginx", "-g", "daemon off;"]' 'EXPOSE 80'
# As the official image, it finishes its requests when it is stopped. `docker import` cannot say so.
printf '%s\n' 'FROM nginx' 'STOPSIGNAL SIGQUIT' | docker build -t nginx -

useradd --create-home --groups docker --shell /bin/bash admin
systemctl stop docker.socket docker
mkdir /layer
cd /layer
tar -C / -c var/lib/docker/image var/lib/docker/overlay2 etc/passwd etc/shadow etc/group etc/gshadow home/admin | tar -x
install -D /mnt/docker-compose usr/local/lib/docker/cli-plugins/docker-compose
if [ -e /mnt/consul ]; then install -D /mnt/consul usr/local/bin/consul; fi
echo 'admin ALL=(ALL) NOPASSWD: ALL' | install -D -m 440 /dev/stdin etc/sudoers.d/admin

mkdir -p etc/systemd/system/multi-user.target.wants
cd etc/systemd/system
printf '%s\n' '[Socket]' 'ListenDatagram=514' >posts.socket
printf '%s\n' '[Service]' 'ExecStart=cat' 'StandardInput=socket' 'StandardOutput=append:/var/log/posts' >posts.service
ln -s ../posts.socket multi-user.target.wants/
