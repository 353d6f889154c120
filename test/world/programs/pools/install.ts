/*
 * The helper for pools is the product's own. This folder has what lies below it: btrfs with its ioctls, loop devices, and the programs
 * that the helper starts. A host's disk is never btrfs or ZFS, so each pool has an image.
 */

import type { Host } from '../../kernel/host.ts'
import type { Forms } from '../forms.ts'
import { addFragments } from '../shell/fragments.ts'
import { BTRFS_FORMS } from './btrfs-program.ts'
import { DEVICE_FORMS, loadDrivers } from './loop-devices.ts'
import { COPY_FORMS } from './rsync.ts'
import { WATCHDOG } from './watchdog.ts'

/** The programs that the helper for pools runs. */
export const POOL_FORMS: Forms = {
  ...{ ...BTRFS_FORMS, ...DEVICE_FORMS, ...COPY_FORMS },
  // The systemd of the world never stops a slice.
  'chroot ROOT env SYSTEMD_IGNORE_CHROOT=1 systemctl show --property=DefaultDependencies --value SLICE': ({
    stdout,
  }) => void stdout.write('no\n'),
}

/** Gives a host what those programs need from its kernel, and the helper's watchdog. */
export function installPoolDrivers(host: Host): void {
  addFragments(host, WATCHDOG)
  host.atBoot.push(() => loadDrivers(host))
}
