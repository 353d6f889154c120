/* Images, their loop devices and mounts, and what /sys tells about them. The content of an image is not in its bytes, but in a `Btrfs`. */

import { basename, dirname } from 'node:path'
import { BLOCK_BYTES, type Inode } from '../../kernel/file-system.ts'
import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import { ContainerMounts } from '../docker/mounts.ts'
import type { Form } from '../forms.ts'
import { Btrfs, subvolumeAt } from './btrfs.ts'

const SUPERBLOCK = { at: 65_536, magicAt: 64, sectorBytesAt: 144, nodeBytesAt: 148, bytes: 4096 }
const USUAL_NODE_BYTES = 16_384
const SECTOR_BYTES = 512
const MOUNT_FAILURE = 32
/** The counters of btrfs that stay 0, because metadata take no room here. */
const UNUSED_COUNTERS =
  `data/bytes_reserved data/disk_total system/disk_total metadata/disk_used metadata/bytes_may_use
  global_rsv_size global_rsv_reserved`.split(/\s+/)

interface LoopDevice {
  readonly name: string
  readonly image: Inode
  /** The size of the image when the device has last looked. */
  bytes: number
}

/** What each image holds. */
export const IMAGES = new WeakMap<Inode, Btrfs>()
const DEVICES = new WeakMap<Btrfs, LoopDevice>()

/** The size to which a mounted btrfs can grow. */
export function deviceBytesOf(btrfs: Btrfs): number {
  return DEVICES.get(btrfs)?.bytes ?? 0
}

/** Fills /sys as the loaded modules do. */
export function loadDrivers(host: Host): void {
  host.makeFolder('/sys/block')
  host.writeFile('/sys/fs/btrfs/features/supported_sectorsizes', `${BLOCK_BYTES}\n`)
}

function format({ files, host }: Process, path: string, nodeBytes: number): undefined {
  const image = files.find(path, 'open')
  const { at, magicAt, sectorBytesAt, nodeBytesAt, bytes } = SUPERBLOCK
  image.bytes = Buffer.alloc(at + bytes)
  image.bytes.write('_BHRfS_M', at + magicAt)
  image.bytes.writeUInt32LE(BLOCK_BYTES, at + sectorBytesAt)
  image.bytes.writeUInt32LE(nodeBytes, at + nodeBytesAt)
  IMAGES.set(image, new Btrfs(host, image.size))
}

function attach(host: Host, image: Inode, btrfs: Btrfs): void {
  const number = host.files.list('/sys/block').length
  const name = `loop${number}`
  const show = (path: string, read: () => unknown): void => {
    host.writeFile(path, '').generate = () => `${read()}\n`
  }
  DEVICES.set(btrfs, { name, image, bytes: image.size })
  show(`/sys/block/${name}/dev`, () => `7:${number}`)
  show(`/sys/block/${name}/stat`, () => `0 0 0 0 0 0 ${btrfs.writtenBytes / SECTOR_BYTES} 0 0 0 0`)
  const folder = `/sys/fs/btrfs/${btrfs.uuid}`
  host.makeFolder(`${folder}/devices/${name}`)
  show(`${folder}/generation`, () => btrfs.transaction)
  show(`${folder}/allocation/data/bytes_may_use`, () => btrfs.unwrittenBytes)
  for (const counter of UNUSED_COUNTERS) show(`${folder}/allocation/${counter}`, () => 0)
}

/** Mounts an inode on the host, at a path that the process names. */
function mount({ files: { mounts }, host }: Process, path: string, root: Inode): undefined {
  const isInContainer = mounts instanceof ContainerMounts
  if (isInContainer && !/shared/.test(mounts.at(path).propagation))
    host.world.refuse('a mount that does not reach the host')
  host.mount(isInContainer ? mounts.hostPathOf(path) : path, root)
}

async function mountImage(process: Process, imagePath: string, path: string): Promise<number | undefined> {
  const image = process.files.find(imagePath, 'open')
  const btrfs = IMAGES.get(image)
  if (btrfs === undefined) {
    process.stderr.write(`mount: ${path}: wrong fs type, bad option, bad superblock\n`)
    return MOUNT_FAILURE
  }
  attach(process.host, image, btrfs)
  return mount(process, path, btrfs.top.root)
}

/** Takes away what is mounted on the host at a path. */
export function unmount({ files, host }: Process, path: string): undefined {
  const point = files.find(dirname(path), 'umount').entries.get(basename(path)) as Inode
  const root = host.mounted.get(point)?.root
  if (root === undefined) throw fileError('EINVAL', 'umount', path)
  host.mounted.delete(point)
  if (root === root.fileSystem.root) root.fileSystem.sync()
}

/** The programs that make, grow and mount an image, and show its folders under other names. */
export const DEVICE_FORMS: Readonly<Record<string, Form>> = {
  'fallocate --length BYTES PATH'({ files }, bytes, path) {
    const file = files.find(path, 'open')
    if (!file.fileSystem.allocate(file, Number(bytes))) throw fileError('ENOSPC', 'fallocate')
  },
  'mkfs.btrfs --quiet --nodiscard --sectorsize 4096 PATH': (process, path) =>
    format(process, path, USUAL_NODE_BYTES),
  'mkfs.btrfs --quiet --nodiscard --sectorsize 4096 --nodesize BYTES PATH': (process, bytes, path) =>
    format(process, path, Number(bytes)),
  'mknod PATH KIND MAJOR MINOR': ({ files }, path) => void files.create(path, 'file', 0o600, 'mknod'),
  'losetup --find': () => undefined,
  'losetup --direct-io=on DEVICE': ({ files }, device) => void files.find(device, 'open'),
  'losetup --set-capacity DEVICE'({ host }, path) {
    for (const { root } of host.mounted.values()) {
      const device = root.fileSystem.type === 'btrfs' && root === root.fileSystem.root && deviceOf(root)
      if (device && `/dev/${device.name}` === path) device.bytes = device.image.size
    }
  },
  'mount --no-mtab -t btrfs -o loop,noatime,nodiscard IMAGE PATH': mountImage,
  'mount --no-mtab --no-canonicalize --bind SOURCE PATH': (process, source, path) =>
    mount(process, path, process.files.find(source, 'mount')),
  'umount --no-mtab --lazy PATH': unmount,
  'findmnt --noheadings --output=SOURCE --mountpoint PATH': ({ files, stdout }, path) =>
    void stdout.write(`/dev/${deviceOf(files.find(path, 'stat'))?.name}\n`),
}

function deviceOf(root: Inode): LoopDevice | undefined {
  return DEVICES.get(subvolumeAt(root).btrfs)
}
