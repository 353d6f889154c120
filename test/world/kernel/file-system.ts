import type { OpenFile } from './files.ts'
import type { Listener } from './network.ts'
import type { Process, Program } from './process.ts'
import { fileError } from './system-error.ts'

/** Without a sync, ext4 commits its journal after this time, and Linux writes the content of files back after the other. */
const COMMIT_MS = 5_000
const WRITE_BACK_MS = 30_000
const BTRFS_COMMIT_MS = 30_000
/** The number of the top folder of each subvolume. */
const BTRFS_TOP = 256
export const BLOCK_BYTES = 4096
const EMPTY = Buffer.alloc(0)

export type Kind = 'file' | 'directory' | 'link' | 'socket'

/** How to take back a change that has not reached the disk. */
interface Undo {
  readonly atMs: number
  readonly undo: () => void
}

/** A file of any kind. */
export class Inode {
  readonly fileSystem: FileSystem
  readonly kind: Kind
  readonly number: number
  readonly entries = new Map<string, Inode>()
  readonly watchers = new Set<(change: 'rename' | 'change', name: string) => void>()
  readonly bornMs: number
  /** The permission bits. */
  mode: number
  uid = 0
  gid = 0
  links = 0
  accessedMs: number
  modifiedMs: number
  changedMs: number
  /** The extended attributes, with one character for each byte. */
  attributes: Readonly<Record<string, string>> = {}
  /** Where a link leads. */
  target = ''
  /** What runs when the file is executed. */
  program: Program | null = null
  /** Who accepts the connections to a socket. */
  listener: Listener | null = null
  /** Gives the content of a file below /proc at each read. */
  generate: (() => string) | null = null
  size = 0
  /** It may be longer than `size`, so that appending is cheap. After `allocate` it is shorter. */
  bytes: Buffer = EMPTY

  constructor(fileSystem: FileSystem, kind: Kind, number: number, mode: number) {
    this.fileSystem = fileSystem
    this.kind = kind
    this.number = number
    this.mode = mode
    this.bornMs = this.accessedMs = this.modifiedMs = this.changedMs = fileSystem.wallMs()
  }

  /** A view of the content, which the next write may change. */
  get content(): Buffer {
    return this.generate === null ? this.bytes.subarray(0, this.size) : Buffer.from(this.generate())
  }
}

/** The clocks of a host, in milliseconds. */
export interface Clocks {
  nowMs(): number
  wallMs(): number
}

/**
 * A disk in memory that loses what ext4 may lose in a power cut. Names reach the disk in order, with the next sync of any file. The
 * content of a file reaches it only with a sync of that file. Both get there by themselves after a while.
 */
export class FileSystem {
  readonly type: 'ext4' | 'tmpfs' | 'btrfs' | 'nfs4'
  readonly device: number
  readonly root: Inode
  readonly wallMs: () => number
  bytesMax: number
  /** How often a folder has got a new name. */
  renamedFolders = 0
  /** The number of the newest inode. */
  protected lastNumber: number
  readonly #nowMs: () => number
  readonly #commitMs: number
  #usedBytes = 0
  #journal: Undo[] = []
  readonly #dirty = new Map<Inode, Undo[]>()

  constructor(options: Pick<FileSystem, 'type' | 'device' | 'bytesMax'>, clocks: Clocks) {
    this.type = options.type
    this.device = options.device
    this.bytesMax = options.bytesMax
    this.wallMs = () => clocks.wallMs()
    this.#nowMs = () => clocks.nowMs()
    this.#commitMs = this.type === 'btrfs' ? BTRFS_COMMIT_MS : COMMIT_MS
    this.lastNumber = this.type === 'btrfs' ? BTRFS_TOP - 1 : 1
    this.root = this.newInode('directory', 0o755)
    this.root.links = 1
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get freeBytes(): number {
    return Math.max(0, this.bytesMax - this.#usedBytes)
  }

  newInode(kind: Kind, mode: number): Inode {
    return new Inode(this, kind, ++this.lastNumber, mode)
  }

  /** Gives names in directories another inode, or none. A power cut takes back all of one call, or nothing. */
  setEntries(
    ...changes: readonly (readonly [directory: Inode, name: string, inode: Inode | undefined])[]
  ): void {
    const before = changes.map(([directory, name]) => [directory, name, directory.entries.get(name)] as const)
    for (const change of changes) this.#setEntry(...change)
    this.#remember(this.#journal, this.#commitMs, () => {
      for (const change of before.reverse()) this.#setEntry(...change)
    })
    for (const [directory, name] of changes) {
      directory.modifiedMs = directory.changedMs = this.wallMs()
      for (const watcher of directory.watchers) watcher('rename', name)
    }
  }

  /** Gives a file a size, and writes `data` at `position`. False, with nothing changed, if the disk is too full. */
  write(file: Inode, size: number, position = size, data: Uint8Array = EMPTY): boolean {
    if (blocksOf(size) - blocksOf(file.size) > this.freeBytes) return false
    const [oldSize, from] = [file.size, Math.min(position, file.size)]
    const lost = Buffer.from(file.content.subarray(from, size < oldSize ? oldSize : position + data.length))
    this.#resize(file, size)
    file.bytes.set(data, position)
    file.modifiedMs = file.changedMs = this.wallMs()
    this.#remember(this.#dirty.getOrInsert(file, []), WRITE_BACK_MS, () => {
      this.#resize(file, oldSize)
      file.bytes.set(lost, from)
    })
    return true
  }

  /** Lets a file take at least this much room, and no memory: a read finds only its former content. False if the disk is too full. */
  allocate(file: Inode, size: number): boolean {
    const moreBytes = Math.max(0, blocksOf(size) - blocksOf(file.size))
    if (moreBytes > this.freeBytes) return false
    if (file.links > 0) this.#usedBytes += moreBytes
    file.bytes = Buffer.from(file.content)
    file.size = Math.max(file.size, size)
    return true
  }

  /** Changes the mode, the owner, the times or the attributes of an inode. A power cut never takes that back. */
  change(inode: Inode, fields: Partial<Inode>): void {
    Object.assign(inode, fields, { changedMs: this.wallMs() })
  }

  /** The device and the path within the file system, which /proc/self/mountinfo shows for a mount of this inode. */
  originOf(inode: Inode): string {
    return `0:${this.device} ${pathTo(inode, this.root) || '/'}`
  }

  /** Answers an `ioctl` by changing its argument. */
  control(_process: Process, _file: OpenFile, _request: number, _argument: Buffer): void {
    throw fileError('ENOTTY', 'ioctl')
  }

  /** Makes all names durable, and the content of this file, or of all. */
  sync(file?: Inode): void {
    this.#journal = []
    if (file === undefined) this.#dirty.clear()
    else this.#dirty.delete(file)
  }

  /** Takes back the newest changes that were not durable. `howMany` chooses how many of so many are lost. */
  losePower(howMany: (unsynced: number) => number): void {
    const lose = (undos: readonly Undo[], ageMsMax: number): void => {
      const recent = undos.filter(({ atMs }) => this.#nowMs() - atMs < ageMsMax)
      for (const { undo } of recent.reverse().slice(0, howMany(recent.length))) undo()
    }
    for (const undos of this.#dirty.values()) lose(undos, WRITE_BACK_MS)
    lose(this.#journal, this.#commitMs)
    this.#journal = []
    this.#dirty.clear()
  }

  #setEntry(directory: Inode, name: string, inode: Inode | undefined): void {
    const former = directory.entries.get(name)
    if (inode === undefined) directory.entries.delete(name)
    else directory.entries.set(name, inode)
    if (inode !== undefined && ++inode.links === 1) this.#usedBytes += blocksOf(inode.size)
    if (former !== undefined && --former.links === 0) this.#usedBytes -= blocksOf(former.size)
  }

  #resize(file: Inode, size: number): void {
    if (file.links > 0) this.#usedBytes += blocksOf(size) - blocksOf(file.size)
    if (size > file.bytes.length) {
      const larger = Buffer.alloc(Math.max(size, 2 * file.bytes.length))
      file.content.copy(larger)
      file.bytes = larger
    } else if (size > file.size) file.bytes.fill(0, file.size, size)
    file.size = size
  }

  #remember(undos: Undo[], ageMsMax: number, undo: () => void): void {
    const atMs = this.#nowMs()
    while (undos[0] !== undefined && atMs - undos[0].atMs >= ageMsMax) undos.shift()
    undos.push({ atMs, undo })
  }
}

function pathTo(wanted: Inode, from: Inode): string | undefined {
  if (from === wanted) return ''
  for (const [name, inode] of from.entries) {
    const rest = pathTo(wanted, inode)
    if (rest !== undefined) return `/${name}${rest}`
  }
  return undefined
}

/** The bytes that a file of this size takes. */
export function blocksOf(size: number): number {
  return Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES
}
