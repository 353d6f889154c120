/* An ext4 file system in a file of this machine. Unlike a disk in memory, it loses unsynced writes in a power cut. */
import { existsSync, readFileSync } from 'node:fs'
import { until } from '../../until.ts'
import { runCommand } from '../command.ts'

/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: neither the journal nor any dirty page is written any more. */
const SHUT_DOWN = `open(my $folder, "<", $ARGV[0]) or die $!;
  (stat $folder)[0] == (stat $ARGV[1])[6] or die "$ARGV[0] is not on $ARGV[1]";
  ioctl($folder, 0x8004587d, my $flags = pack("L", 2)) or die $!`

interface LoopDevice {
  readonly name: string
  readonly autoclear: boolean
  readonly 'maj:min': string
  readonly 'back-maj:min': string | null
}

/** Why hosts cannot have such disks, or btrfs pools on them; null if they can. */
export function disksUnavailable(): string | null {
  if (!existsSync('/dev/loop-control')) return 'needs loop devices'
  return /\bbtrfs$/m.test(readFileSync('/proc/filesystems', 'utf8')) ? null : 'needs btrfs: modprobe btrfs'
}

/** Stops all writes to the disk in the file `image`, and drops those that are not synced. `folder` is any folder on that disk. */
export async function dropWrites(image: string, folder: string): Promise<void> {
  const [device] = await loopDevices('--associated', image)
  const { code, err } = await runCommand('perl', ['-e', SHUT_DOWN, folder, device?.name ?? ''])
  if (code !== 0) throw new Error(`the disk ${image} could not be shut down: ${err}`)
}

/** Waits until the kernel has unmounted the disk of a host that is off. Detaches the loop devices of the files on that disk. */
export async function releaseDisk(image: string): Promise<void> {
  const isReleased = async (): Promise<boolean> => {
    const [disk] = await loopDevices('--associated', image)
    if (disk === undefined) return true
    for (const each of await loopDevices())
      if (!each.autoclear && each['back-maj:min']?.trim() === disk['maj:min'].trim())
        await runCommand('losetup', ['--detach', each.name])
    return false
  }
  await until(isReleased, { within: 60_000, why: `the kernel releases ${image}` })
}

async function loopDevices(...filter: readonly string[]): Promise<LoopDevice[]> {
  const columns = 'NAME,AUTOCLEAR,MAJ:MIN,BACK-MAJ:MIN'
  const { out } = await runCommand('losetup', ['--json', '--list', '--output', columns, ...filter])
  return out === '' ? [] : JSON.parse(out).loopdevices
}
