#!/bin/sh
# Runs systemd-nspawn with the folders in $ON_DISK on the ext4 file system in the file $IMAGE. boot.sh gives this a mount
# namespace of its own, so that the kernel unmounts the file system when the host ends, and no other host can keep it busy.
set -eu
if [ ! -e "$IMAGE" ]; then
  truncate -s 40G "$IMAGE"
  mkfs.ext4 -q -E lazy_journal_init "$IMAGE"
  mkdir ext4
fi
mount -o loop,noinit_itable "$IMAGE" ext4
for folder in $ON_DISK; do
  if [ ! -d "ext4$folder" ]; then
    mkdir -p "root$folder" "ext4$folder"
    cp -a "root$folder/." "ext4$folder"
    sync -f ext4
  fi
  mount --bind "ext4$folder" "root$folder"
done
exec "$@"
