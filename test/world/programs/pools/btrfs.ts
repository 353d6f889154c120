import { blocksOf, FileSystem, Inode } from '../../kernel/file-system.ts'
import type { OpenFile } from '../../kernel/files.ts'
import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import { answerControl } from './ioctls.ts'

/** The id of the top subvolume. */
const TOP_ID = 5

/** One btrfs: subvolumes that share their room and their transactions. */
export class Btrfs {
  readonly host: Host
  readonly uuid: string
  /** A deleted one stays until the next commit, because a power cut brings it back. */
  readonly subvolumes = new Set<Subvolume>()
  readonly top: Subvolume
  /** The number of the latest transaction, even if that has only begun. */
  transaction = 1
  /** The data that have left the page cache. */
  writtenBytes = 0
  #sizeBytes: number
  #isInTransaction = false
  #lastId = TOP_ID
  /** How much the sum of the subvolumes counts more than once; null if that must be found anew. */
  #sharedBytes: number | null = 0

  constructor(host: Host, sizeBytes: number) {
    this.host = host
    this.uuid = host.world.hex(32)
    this.#sizeBytes = sizeBytes
    this.top = new Subvolume(this, TOP_ID)
    this.subvolumes.add(this.top)
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  get usedBytes(): number {
    this.#sharedBytes ??= this.#countShared()
    return [...this.subvolumes].reduce((sum, { usedBytes }) => sum + usedBytes, -this.#sharedBytes)
  }

  /** The data that are only in the page cache. */
  get unwrittenBytes(): number {
    return [...this.subvolumes].reduce((sum, { unwrittenBytes }) => sum + unwrittenBytes, 0)
  }

  resize(sizeBytes: number): void {
    this.#sizeBytes = sizeBytes
    for (const subvolume of this.subvolumes) subvolume.bytesMax = sizeBytes
  }

  /** Returns the number of the open transaction, and begins one if necessary. */
  join(): number {
    if (!this.#isInTransaction) this.transaction++
    this.#isInTransaction = true
    return this.transaction
  }

  /** Makes all names durable, and leaves the page cache alone. */
  commit(): void {
    for (const subvolume of this.subvolumes) {
      subvolume.commitOwn()
      if (!subvolume.isDeleted) continue
      // A container may still have it mounted.
      if (!subvolume.isReadOnly) subvolume.root.entries.clear()
      this.subvolumes.delete(subvolume)
      this.recount()
    }
    this.#isInTransaction = false
  }

  /** Makes everything durable. */
  sync(): void {
    for (const subvolume of this.subvolumes) subvolume.writeBack()
    this.commit()
  }

  /** Notes that files have begun or ceased to share their content. */
  recount(): void {
    this.#sharedBytes = null
  }

  /** Makes a subvolume in a folder: an empty one, or a snapshot, which is durable at once. @throws Error `EEXIST` */
  add(directory: Inode, name: string, source?: Subvolume): Subvolume {
    if (directory.entries.has(name)) throw fileError('EEXIST', 'ioctl')
    if (directory.fileSystem !== this.top) this.host.world.refuse('a subvolume within another one')
    source?.writeBack()
    const made = new Subvolume(this, ++this.#lastId, source)
    made.root.links = 0
    this.top.setEntries([directory, name, made.root])
    this.subvolumes.add(made)
    this.recount()
    if (source !== undefined) this.commit()
    return made
  }

  /** Deletes a subvolume, which a power cut undoes until the next commit. @throws Error `ENOENT`, `EINVAL`, or `EPERM` while it is sent */
  destroy(directory: Inode, name: string): void {
    const inode = directory.entries.get(name)
    if (inode === undefined) throw fileError('ENOENT', 'ioctl')
    if (subvolumeAt(inode).senders.size > 0) throw fileError('EPERM', 'ioctl')
    this.top.setEntries([directory, name, undefined])
  }

  #countShared(): number {
    const contents = new Set<Buffer>()
    let sharedBytes = 0
    for (const subvolume of this.subvolumes)
      for (const { bytes, size, links } of subvolume.sharing) {
        if (links === 0) continue
        if (contents.has(bytes)) sharedBytes += blocksOf(size)
        contents.add(bytes)
      }
    return sharedBytes
  }
}

/** A subvolume. As in Linux it has a device number of its own, and nothing is renamed or linked from one into another. */
export class Subvolume extends FileSystem {
  readonly btrfs: Btrfs
  readonly id: number
  readonly uuid: string
  /** That of the subvolume of which it is a snapshot. */
  readonly parentUuid: string | null
  readonly createdIn: number
  /** The files whose content another subvolume may have too. The first write copies all of it. */
  readonly sharing = new Set<Inode>()
  /** The processes that are sending it. */
  readonly senders = new Set<Process>()
  /** The identity that it had at its sender. */
  receivedUuid: string | null = null
  isReadOnly = false
  /** The last transaction that has changed it, and the last committed one. Neither knows what is only in the page cache. */
  changedIn: number
  generation: number
  readonly #unwritten = new Map<Inode, number>()

  constructor(btrfs: Btrfs, id: number, source?: Subvolume) {
    super({ type: 'btrfs', device: btrfs.host.newDevice(), bytesMax: btrfs.sizeBytes }, btrfs.host)
    this.btrfs = btrfs
    this.id = id
    this.uuid = btrfs.host.world.hex(32)
    this.parentUuid = source?.uuid ?? null
    this.createdIn = this.changedIn = this.generation = btrfs.join()
    if (source === undefined) return
    this.lastNumber = source.lastNumber
    this.#copy(source, source.root, this.root, new Map())
  }

  override get freeBytes(): number {
    return Math.max(0, this.bytesMax - this.btrfs.usedBytes)
  }

  get isDeleted(): boolean {
    return this.root.links === 0
  }

  get unwrittenBytes(): number {
    return this.#unwritten.values().reduce((sum, bytes) => sum + bytes, 0)
  }

  override setEntries(...changes: Parameters<FileSystem['setEntries']>): void {
    this.#touch()
    if (changes.some(([directory, name]) => this.sharing.has(directory.entries.get(name) as Inode)))
      this.btrfs.recount()
    super.setEntries(...changes)
  }

  override write(file: Inode, size: number, position?: number, data?: Uint8Array): boolean {
    this.#demandWritable()
    this.#unshare(file)
    if (!super.write(file, size, position, data)) return false
    this.#unwritten.set(file, (this.#unwritten.get(file) ?? 0) + blocksOf(data?.length ?? 1))
    return true
  }

  override allocate(file: Inode, size: number): boolean {
    this.#touch()
    this.#unshare(file)
    return super.allocate(file, size)
  }

  override change(inode: Inode, fields: Partial<Inode>): void {
    this.#touch()
    super.change(inode, fields)
  }

  override originOf(inode: Inode): string {
    return this === this.btrfs.top ? super.originOf(inode) : this.btrfs.top.originOf(inode)
  }

  override control(process: Process, file: OpenFile, request: number, argument: Buffer): void {
    answerControl(process, file, request, argument)
  }

  override sync(file?: Inode): void {
    if (file === undefined) this.btrfs.sync()
    else this.#writeBackFile(file)
  }

  override losePower(howMany: (unsynced: number) => number): void {
    for (const subvolume of this.btrfs.subvolumes) subvolume.#loseOwn(howMany)
    this.btrfs.recount()
    this.btrfs.sync()
  }

  /** Makes the content of its own files durable. */
  writeBack(): void {
    for (const file of this.#unwritten.keys()) this.#writeBackFile(file)
  }

  /** Its part of `Btrfs.commit`. */
  commitOwn(): void {
    super.sync(this.root)
    this.generation = this.changedIn
  }

  #loseOwn(howMany: (unsynced: number) => number): void {
    super.losePower(howMany)
  }

  #writeBackFile(file: Inode): void {
    const bytes = this.#unwritten.get(file)
    super.sync(file)
    if (bytes === undefined) return
    this.#unwritten.delete(file)
    this.btrfs.writtenBytes += bytes
    this.changedIn = this.btrfs.join()
  }

  #demandWritable(): void {
    if (this.isDeleted) throw fileError('ENOENT', 'write')
    if (this.isReadOnly) throw fileError('EROFS', 'write')
  }

  #touch(): void {
    this.#demandWritable()
    this.changedIn = this.btrfs.join()
  }

  #unshare(file: Inode): void {
    if (!this.sharing.delete(file)) return
    file.bytes = Buffer.from(file.content)
    this.btrfs.recount()
  }

  /** @param copies by their originals, so that hard links stay such */
  #copy(source: Subvolume, original: Inode, copy: Inode, copies: Map<Inode, Inode>): Inode {
    for (const [name, entry] of original.entries) {
      const { kind, number, mode } = entry
      const made = copies.get(entry) ?? this.#copy(source, entry, new Inode(this, kind, number, mode), copies)
      copies.set(entry, made)
      super.setEntries([copy, name, made])
    }
    if (original.size > 0) {
      source.sharing.add(original)
      this.sharing.add(copy)
    }
    const { mode, uid, gid, attributes, target, size, bytes, bornMs, modifiedMs, changedMs } = original
    return Object.assign(copy, {
      mode,
      uid,
      gid,
      attributes,
      target,
      size,
      bytes,
      bornMs,
      modifiedMs,
      changedMs,
    })
  }
}

/** Returns the subvolume whose top folder this is. @throws Error `EINVAL` */
export function subvolumeAt(inode: Inode): Subvolume {
  const { fileSystem } = inode
  if (fileSystem instanceof Subvolume && fileSystem.root === inode) return fileSystem
  throw fileError('EINVAL', 'ioctl')
}
