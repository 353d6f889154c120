/* The ioctls of btrfs that the helper for pools makes. The numbers and offsets are those of `linux/btrfs.h`. */

import type { OpenFile } from '../../kernel/files.ts'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import type { Subvolume } from './btrfs.ts'
import { streamOf } from './streams.ts'

const PIPE_BYTES = 2 ** 20
const READ_ONLY = 2
const [OWN_TREE, ROOT_REF_KEY] = [0n, 156]

interface Call {
  readonly process: Process
  readonly file: OpenFile
  /** The one that the open file lies in. */
  readonly subvolume: Subvolume
  readonly argument: Buffer
}

function nameAt(argument: Buffer, offset: number): string {
  return argument.toString('utf8', offset, argument.indexOf(0, offset))
}

function describe({ subvolume, argument }: Call): void {
  const { id, generation, uuid, parentUuid, receivedUuid, createdIn } = subvolume
  argument.writeBigUInt64LE(BigInt(id), 0)
  argument.writeBigUInt64LE(BigInt(generation), 280)
  argument.write(uuid, 296, 'hex')
  argument.write(parentUuid ?? '', 312, 'hex')
  argument.write(receivedUuid ?? '', 328, 'hex')
  argument.writeBigUInt64LE(BigInt(createdIn), 352)
}

function snapshot({ process, file, subvolume, argument }: Call): void {
  if (argument.readUInt32LE(16) !== READ_ONLY) process.host.world.refuse('an ioctl for a writable snapshot')
  const { inode } = process.files.opened(argument.readInt32LE(0), 'ioctl')
  const source = [...subvolume.btrfs.subvolumes].find(({ root }) => root === inode)
  if (source === undefined) throw fileError('EINVAL', 'ioctl')
  const made = subvolume.btrfs.add(file.inode, nameAt(argument, 56), source)
  made.isReadOnly = true
  made.receivedUuid = source.receivedUuid
}

/** Finds a change in the subvolume's own tree, or a subvolume within it, which the world never has. */
function search({ process, subvolume, argument }: Call): void {
  const isOwnTree = argument.readBigUInt64LE(0) === OWN_TREE
  if (!isOwnTree && argument.readUInt32LE(56) !== ROOT_REF_KEY)
    process.host.world.refuse('this search in the trees of btrfs')
  argument.writeUInt32LE(Number(isOwnTree && subvolume.changedIn >= argument.readBigUInt64LE(40)), 64)
}

function send({ process, file, subvolume, argument }: Call): void {
  const parentId = Number(argument.readBigUInt64LE(24))
  const parent = [...subvolume.btrfs.subvolumes].find(({ id }) => id === parentId)
  if (parent === undefined) throw fileError('ENOENT', 'ioctl')
  const stream = streamOf(file.place.name, subvolume, parent)
  if (stream.workBytes > PIPE_BYTES) throw fileError('EAGAIN', 'ioctl')
  process.files.write(argument.readInt32LE(0), stream.bytes, null)
}

const CALLS = new Map<number, (call: Call) => void>([
  [0x9408, ({ subvolume }) => subvolume.btrfs.sync()],
  [0x40489426, send],
  [0x5000940f, ({ file, subvolume, argument }) => subvolume.btrfs.destroy(file.inode, nameAt(argument, 8))],
  [0x50009417, snapshot],
  [0x81f8943c, describe],
  [0xd0009411, search],
])

/** Answers an ioctl on a file of a subvolume. @throws Error with the code of the kernel */
export function answerControl(process: Process, file: OpenFile, request: number, argument: Buffer): void {
  const answer = CALLS.get(request) ?? process.host.world.refuse(`the ioctl 0x${request.toString(16)}`)
  answer({ process, file, subvolume: file.inode.fileSystem as Subvolume, argument })
}
