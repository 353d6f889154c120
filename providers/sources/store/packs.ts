import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import type { Clock } from '../../../runtime/clock.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import type { StoredBlob } from '../blobs.ts'
import type { StoreDisk } from './disk.ts'
import { nullIfLost, PackFile, readList, withFile } from './pack.ts'

export interface Pack {
  readonly path: string
  /** Unix ms. */
  readonly writtenAt: number
  /** Of all its contents. */
  readonly bytes: number
  /** How many slots point into it, and to how many bytes. */
  slots: number
  usedBytes: number
}

/** Where a blob lies. */
export interface Slot {
  readonly pack: Pack
  readonly offset: number
  readonly bytes: number
  /** When somebody last added it or was told that it is here, in Unix ms. */
  usedAt: number
  /** No revision has been seen with it since `usedAt`, so somebody may be about to record one. */
  isAwaited: boolean
}

export interface PacksCollaborators {
  readonly disk: StoreDisk
  readonly clock: Pick<Clock, 'wall'>
  readonly log: Logger
}

const PACK_NAME = /^(\d{1,15})\.pack$/

/** The packs in the folder of one source, and where in them each blob lies. That is kept in memory only. */
export class Packs {
  readonly all = new Set<Pack>()
  /** By hash. */
  readonly slots = new Map<string, Slot>()
  /** Hears that a blob was found damaged, and has been dropped. */
  readonly damages = new Listeners()
  readonly disk: StoreDisk
  readonly #folder: string
  readonly #with: PacksCollaborators
  #loading: Promise<void> | null = null
  #lastNumber = 0

  constructor(folder: string, collaborators: PacksCollaborators) {
    this.disk = collaborators.disk
    this.#folder = folder
    this.#with = collaborators
  }

  /** Reads the lists of the packs, once, and removes what a crash has left. Call it before all else. @throws DiskError */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null
      this.all.clear()
      this.slots.clear()
      throw error
    })
    return this.#loading
  }

  /** A new pack, to be passed to `add` when it is finished. */
  begin(freesRoom = false): PackFile {
    return new PackFile(join(this.#folder, `${++this.#lastNumber}.pack`), this.disk, freesRoom)
  }

  /** Takes the blobs of a finished pack in place of their earlier copies. */
  add(path: string, blobs: readonly StoredBlob[], writtenAt = this.#with.clock.wall()): void {
    const bytes = blobs.reduce((sum, blob) => sum + blob.bytes, 0)
    const pack: Pack = { path, writtenAt, bytes, slots: blobs.length, usedBytes: bytes }
    this.all.add(pack)
    let offset = 0
    for (const { hash, bytes } of blobs) {
      this.drop(hash)
      this.slots.set(hash, { pack, offset, bytes, usedAt: writtenAt, isAwaited: true })
      offset += bytes
    }
  }

  /** Whether a blob is here. If so it is kept for a while, since the caller will rely on it. */
  use(hash: string): boolean {
    const slot = this.slots.get(hash)
    if (slot === undefined) return false
    slot.usedAt = this.#with.clock.wall()
    slot.isAwaited = true
    return true
  }

  /** Forgets a blob. Its bytes stay until its pack is removed. */
  drop(hash: string): void {
    const slot = this.slots.get(hash)
    if (slot === undefined) return
    this.slots.delete(hash)
    slot.pack.slots -= 1
    slot.pack.usedBytes -= slot.bytes
  }

  /** Drops blobs that were read from these slots and have turned out to be damaged. */
  dropDamaged(damaged: readonly (readonly [hash: string, slot: Slot])[]): void {
    const listed = damaged.filter(([hash, slot]) => this.slots.get(hash) === slot)
    if (listed.length === 0) return
    for (const [hash] of listed) this.drop(hash)
    this.#with.log.warn(
      { blobs: listed.length, pack: listed[0]?.[1].pack.path },
      'files of a source are damaged on this disk and will be copied again',
    )
    this.damages.notify()
  }

  /** Removes the packs that no slot points into. @throws DiskError */
  async removeUnused(): Promise<void> {
    const unused = [...this.all].filter(({ slots }) => slots === 0)
    // A read that is under way may have looked up a slot before its blob was moved.
    await this.disk.read(async () => {})
    for (const pack of unused) {
      await this.disk.write(() => rm(pack.path, { force: true }))
      this.all.delete(pack)
    }
  }

  async #load(): Promise<void> {
    const names = (await this.disk.read(() => readdir(this.#folder).catch(nullIfLost))) ?? []
    const remove = (path: string) => this.disk.write(() => rm(path, { force: true }))
    for (const name of names) if (name.endsWith('.tmp')) await remove(join(this.#folder, name))
    // A blob is written again after it was found damaged, so its last copy counts.
    const numbers = names
      .flatMap((name) => PACK_NAME.exec(name)?.slice(1).map(Number) ?? [])
      .sort((a, b) => a - b)
    for (const number of numbers) {
      const path = join(this.#folder, `${number}.pack`)
      const list = await this.disk.read(() => withFile(path, readList))
      if (list !== null) this.add(path, list.blobs, Math.min(list.writtenAt, this.#with.clock.wall()))
      else {
        this.#with.log.warn(
          { pack: path },
          'files of a source are damaged on this disk and will be copied again',
        )
        await remove(path)
      }
      this.#lastNumber = number
    }
  }
}
