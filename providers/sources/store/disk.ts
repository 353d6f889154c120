import { mkdir, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { syncPath } from '../../../runtime/atomic-file.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { sizeText } from '../../../runtime/text.ts'
import { SourceError } from '../errors.ts'

/** The disk of this host has failed, so another sender would not help. */
export class DiskError extends SourceError {}

/** What the files of sources leave free for the log and the snapshots of Raft; on a small disk, a quarter of it. */
export const RESERVE_BYTES = 256 * 2 ** 20

/**
 * The file system of data_dir, as all sources of a host share it with Raft. One task reads and one writes at a time, so Raft always
 * finds one of libuv's four threads. Each task moves a few MiB at most.
 */
export class StoreDisk {
  /** Hears that there was no room. */
  readonly shortages = new Listeners()
  readonly #dataDir: string
  readonly #node: string
  readonly #reads = new SerialQueue()
  readonly #writes = new SerialQueue()

  constructor(dataDir: string, node: string) {
    this.#dataDir = dataDir
    this.#node = node
  }

  /** @throws DiskError */
  read<T>(task: () => Promise<T>): Promise<T> {
    return this.#reads.run(task).catch((error: unknown) => this.#failed(error))
  }

  /** For a task that needs no room, or has called `demandRoom`. @throws DiskError */
  write<T>(task: () => Promise<T>): Promise<T> {
    return this.#writes.run(task).catch((error: unknown) => this.#failed(error))
  }

  /** `freesRoom`: the write replaces something larger, so it may use half of the reserve. @throws DiskError that says "no room" */
  async demandRoom(bytes: number, freesRoom = false): Promise<void> {
    const { bavail, blocks, bsize } = await statfs(this.#dataDir).catch((error) => this.#failed(error))
    // Some file systems do not tell their size.
    if (blocks === 0) return
    const reserve = Math.min(RESERVE_BYTES, (blocks * bsize) / 4) / (freesRoom ? 2 : 1)
    if (bavail * bsize - bytes >= reserve) return
    if (!freesRoom) this.shortages.notify()
    const needs = bytes === 0 ? '' : `needs ${sizeText(bytes)} more, and `
    throw this.#noRoom(`it ${needs}keeps ${sizeText(reserve)} free for the state of the cluster`)
  }

  #noRoom(why: string): DiskError {
    return new DiskError('SRC_FAILED', `no room in data_dir of ${this.#node}: ${why}. Make room there`)
  }

  #failed(cause: unknown): never {
    if (cause instanceof SourceError) throw cause
    const { code } = cause as NodeJS.ErrnoException
    if (code !== 'ENOSPC' && code !== 'EDQUOT')
      throw new DiskError('SRC_FAILED', `the disk of ${this.#node} has failed: ${messageOf(cause)}`, {
        cause,
      })
    this.shortages.notify()
    throw this.#noRoom('its disk is full')
  }
}

/** Creates a folder and those above it, so that they outlast a power cut. */
export async function makeFolder(folder: string): Promise<void> {
  const first = await mkdir(folder, { recursive: true, mode: 0o700 })
  if (first === undefined) return
  for (let made = folder; made.length >= first.length; made = dirname(made)) await syncPath(dirname(made))
}
