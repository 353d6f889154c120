#!/bin/sh
# Prints as JSON what this host is. It changes nothing, and works without the package and with one that is broken.
set -u
[ "$(id -u)" = 0 ] || { echo 'The role needs root: set "become: true".' >&2; exit 1; }
config=/etc/constellation/constellation.yaml

# If the program cannot say where the data is, the key has to do as a sign of it.
has_data() {
  if settings=$(constellation config show --config $config 2>/dev/null); then
    [ -e "$(printf '%s\n' "$settings" | sed -nE 's/^data_dir +[^ ]+ +//p')/raft/CURRENT" ]
  else
    [ -e /etc/constellation/cluster.key ] || [ -e /var/lib/constellation/raft/CURRENT ]
  fi
}

raft='{}'
if systemctl is-active --quiet constellation 2>/dev/null; then
  state=running
  raft=$(constellation raft status --json 2>/dev/null) || raft='{}'
elif has_data; then
  state=stopped
else
  state=new
fi

architecture=$(dpkg --print-architecture 2>/dev/null) || architecture=
obstacle=
command -v apt-get >/dev/null || obstacle='it has no apt'
[ -d /run/systemd/system ] || obstacle='it does not run systemd'
[ ! -e /usr/local/bin/constellation ] || obstacle='it has /usr/local/bin/constellation, which would hide the program of the package'

printf '{"state": "%s", "architecture": "%s", "obstacle": "%s", "raft": %s}\n' "$state" "$architecture" "$obstacle" "$raft"
