#!/bin/sh
# Runs on a host under systemd-nspawn, and adds what it needs to boot on a kernel of its own. $1 is its address.
set -eu
systemctl stop constellation docker.socket docker containerd
findmnt -rn -t btrfs -o TARGET | grep /.pools/ | tac | xargs -r umount
kernel=$(ls /lib/modules)
cp "/boot/vmlinuz-$kernel" /boot/kernel
mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk,crc32c_generic,ext4 "$kernel"

# Compiling the profiles of desktop programs would take the emulator minutes. Docker brings its own profile.
find /etc/apparmor.d -maxdepth 1 -type f ! -name runc -delete
systemctl mask --quiet ldconfig.service e2scrub_reap.service timers.target getty.target systemd-hwdb-update.service systemd-journal-catalog-update.service

cd /etc/systemd/system
# The emulator is tens of times slower than a real core.
mkdir -p constellation.service.d
printf '%s\n' '[Service]' TimeoutStartSec=5min TimeoutStopSec=1min WatchdogSec=5min >constellation.service.d/emulated.conf
cat >cable.service <<END
[Unit]
Wants=network.target
Before=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec 'modprobe virtio_net; ip address add $1/24 dev eth0; ip link set eth0 up; ip route add default via 10.0.0.254'
ExecStop=ip link set eth0 down
[Install]
WantedBy=multi-user.target
END
# A login by ssh costs the emulator seconds, and this network leads nowhere. So each connection to this port gets a shell.
printf '%s\n' '[Socket]' ListenStream=23 Accept=yes '[Install]' WantedBy=sockets.target >shell.socket
printf '%s\n' '[Service]' StandardInput=socket Environment=HOME=/root ExecStart=-/bin/bash >shell@.service
systemctl enable --quiet cable.service shell.socket
