import { basename, dirname } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Inode } from '../../kernel/file-system.ts'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import type { Form } from '../forms.ts'
import { type Btrfs, Subvolume, subvolumeAt } from './btrfs.ts'
import { put, remove } from './entries.ts'
import { deviceBytesOf } from './loop-devices.ts'
import { incrementIn, streamOf } from './streams.ts'

const READ_BYTES_PER_MS = 200_000

/** Finds a folder, and the btrfs that it lies in. */
function folderAt({ files }: Process, path: string): [Btrfs, Inode] {
  const folder = files.find(path, 'open')
  if (folder.fileSystem instanceof Subvolume) return [folder.fileSystem.btrfs, folder]
  throw fileError('ENOTTY', 'ioctl', path)
}

function add(process: Process, path: string, source?: string): undefined {
  const [btrfs, folder] = folderAt(process, dirname(path))
  btrfs.add(folder, basename(path), source ? subvolumeAt(process.files.find(source, 'open')) : undefined)
}

async function send(process: Process, path: string, parentPath?: string): Promise<undefined> {
  const snapshot = subvolumeAt(process.files.find(path, 'open'))
  const parent = parentPath ? subvolumeAt(process.files.find(parentPath, 'open')) : null
  const { bytes, workBytes } = streamOf(basename(path), snapshot, parent)
  for (const each of [snapshot, parent]) {
    each?.senders.add(process)
    process.atEnd.add(() => each?.senders.delete(process))
  }
  // In two halves, so that a fault can cut the stream.
  for (const half of [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]) {
    await sleep(workBytes / 2 / READ_BYTES_PER_MS)
    process.stdout.write(half)
  }
}

async function receive(process: Process, path: string): Promise<number> {
  const fail = (text: string): number => {
    process.stderr.write(`ERROR: ${text}\n`)
    return 1
  }
  const [btrfs, folder] = folderAt(process, path)
  const increment = incrementIn(await buffer(process.stdin))
  if (increment === null) return fail('short read from stream')
  const { name, uuid, parentUuid, removed, changed } = increment
  const known = [...btrfs.subvolumes].filter(({ isDeleted }) => !isDeleted && parentUuid !== null)
  const parent =
    known.find((each) => each.receivedUuid === parentUuid) ?? known.find((each) => each.uuid === parentUuid)
  if (parentUuid !== null && parent === undefined) return fail('cannot find parent subvolume')
  const made = btrfs.add(folder, name, parent)
  for (const each of removed) remove(made.root, each)
  for (const [each, entry] of changed) await put(made.root, each, entry)
  // This commits the mark, and not the data.
  Object.assign(made, { receivedUuid: uuid, isReadOnly: true })
  btrfs.commit()
  return 0
}

/** The program `btrfs`. */
export const BTRFS_FORMS: Readonly<Record<string, Form>> = {
  'btrfs subvolume create PATH': (process, path) => add(process, path),
  'btrfs subvolume snapshot SOURCE PATH': (process, source, path) => add(process, path, source),
  'btrfs subvolume delete PATH'(process, path) {
    const [btrfs, folder] = folderAt(process, dirname(path))
    btrfs.destroy(folder, basename(path))
  },
  'btrfs send --quiet PATH': (process, path) => send(process, path),
  'btrfs send --quiet -p PARENT PATH': (process, parent, path) => send(process, path, parent),
  'btrfs receive --chroot PATH': receive,
  'btrfs filesystem resize BYTES PATH'(process, bytes, path) {
    const [btrfs] = folderAt(process, path)
    if (Number(bytes) > deviceBytesOf(btrfs)) throw fileError('EFBIG', 'ioctl', path)
    btrfs.resize(Number(bytes))
  },
  // No subvolume lies within another.
  'find PATH -mindepth 1 -depth -type d -inum 256 -execdir btrfs subvolume delete {} ;': ({ files }, path) =>
    void files.find(path, 'lstat', false),
}
