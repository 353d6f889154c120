#!/bin/sh
# Gives a host its disk and its cable, and runs it. hosts.ts starts this inside the namespaces around all hosts; the
# arguments are the control groups of the host.
set -eu
for group; do echo 0 >"$group/cgroup.procs"; done

mkdir "$DISKS/$NUMBER"
cd "$DISKS/$NUMBER"
mkdir root changes work
mount -t overlay -o "lowerdir=$BASE,upperdir=changes,workdir=work" disk root
echo "$NAME" >root/etc/hostname
echo "127.0.0.1 localhost $NAME" >root/etc/hosts
: >root/etc/resolv.conf
systemd-id128 new >root/etc/machine-id

net=host$NUMBER
flock /run ip netns add "$net"
ip link add "$net" type veth peer name eth0 netns "$net"
ip link set "$net" master lan up
ip -n "$net" address add "10.0.0.$NUMBER/24" dev eth0
ip -n "$net" link set eth0 up
ip -n "$net" link set lo up

# systemd-nspawn ends with 133 when the host reboots.
status=133
while [ $status = 133 ]; do
  status=0
  systemd-nspawn --boot --directory=root --machine="$net" --hostname="$NAME" --register=no --keep-unit --resolv-conf=off \
    --capability=CAP_NET_ADMIN --link-journal=no --network-namespace-path="/run/netns/$net" --bind-ro="$SHARED:/mnt" || status=$?
done
