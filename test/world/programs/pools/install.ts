/*
 * The helper for pools is the product's own. This folder has what lies below it: btrfs with its ioctls, loop devices, and the programs
 * that the helper starts. A host's disk is never btrfs or ZFS, so each pool has an image.
 */

import type { Host } from '../../kernel/host.ts'
import { addFragments } from '../helpers/shell.ts'
import { BTRFS_FORMS } from './btrfs-program.ts'
import { installForms } from './forms.ts'
import { DEVICE_FORMS, loadDrivers } from './loop-devices.ts'
import { COPY_FORMS } from './rsync.ts'
import { WATCHDOG } from './watchdog.ts'

/** Installs the programs that the helper for pools runs. */
export function installPoolTools(host: Host): void {
  installForms(host, {
    ...{ ...BTRFS_FORMS, ...DEVICE_FORMS, ...COPY_FORMS },
    // The systemd of the world never stops a slice.
    'chroot ROOT env SYSTEMD_IGNORE_CHROOT=1 systemctl show --property=DefaultDependencies --value SLICE': ({
      stdout,
    }) => void stdout.write('no\n'),
  })
  addFragments(host, WATCHDOG)
  host.atBoot.push(() => loadDrivers(host))
}
