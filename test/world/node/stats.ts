import { constants } from 'node:fs'
import { BLOCK_BYTES, blocksOf, type Inode, type Kind } from '../kernel/file-system.ts'

const TYPE_BITS = {
  file: constants.S_IFREG,
  directory: constants.S_IFDIR,
  link: constants.S_IFLNK,
  socket: constants.S_IFSOCK,
}

class OfKind {
  readonly #kind: Kind

  constructor({ kind }: Inode) {
    this.#kind = kind
  }

  isFile(): boolean {
    return this.#kind === 'file'
  }

  isDirectory(): boolean {
    return this.#kind === 'directory'
  }

  isSymbolicLink(): boolean {
    return this.#kind === 'link'
  }

  isSocket(): boolean {
    return this.#kind === 'socket'
  }

  isFIFO(): boolean {
    return false
  }

  isBlockDevice(): boolean {
    return false
  }

  isCharacterDevice(): boolean {
    return false
  }
}

/** What `readdir` tells about an entry. */
export class Dirent extends OfKind {
  readonly name: string
  readonly parentPath: string

  constructor(inode: Inode, name: string, parentPath: string) {
    super(inode)
    this.name = name
    this.parentPath = parentPath
  }
}

/** What `stat` tells about an inode. */
export class Stats extends OfKind {
  constructor(inode: Inode, isBig = false) {
    super(inode)
    const { kind, uid, gid } = inode
    const size =
      kind === 'directory' ? BLOCK_BYTES : kind === 'link' ? Buffer.byteLength(inode.target) : inode.size
    const numbers = {
      ...{
        dev: inode.fileSystem.device,
        ino: inode.number,
        mode: TYPE_BITS[kind] | inode.mode,
        nlink: inode.links,
      },
      ...{ uid, gid, rdev: 0, size, blksize: BLOCK_BYTES, blocks: blocksOf(size) / 512 },
    }
    for (const [name, value] of Object.entries(numbers))
      Reflect.set(this, name, isBig ? BigInt(value) : value)
    const times = {
      atime: inode.accessedMs,
      mtime: inode.modifiedMs,
      ctime: inode.changedMs,
      birthtime: inode.bornMs,
    }
    for (const [name, ms] of Object.entries(times)) {
      Reflect.set(this, name, new Date(ms))
      Reflect.set(this, `${name}Ms`, isBig ? BigInt(Math.floor(ms)) : ms)
      if (isBig) Reflect.set(this, `${name}Ns`, BigInt(Math.round(ms * 1000)) * 1000n)
    }
  }
}
