import { open, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLoopback } from '../../config/host-port.ts'
import type { Config } from '../../config/types.ts'
import { type DiskFacts, SYNC_MS_MAX } from '../rules/host.ts'

/** By the numbers of statfs(2): tmpfs, ramfs, NFS, CIFS, SMB2. */
const MEDIA: ReadonlyMap<number, DiskFacts['medium']> = new Map([
  [0x01021994, 'memory'],
  [0x858458f6, 'memory'],
  [0x6969, 'network'],
  [0xff534d42, 'network'],
  [0xfe534d42, 'network'],
])
const WAIT_MS_MAX = 3000

/** The file system that has the data directory, or will have it. */
export async function readDisk({
  dataDir: path,
  mesh,
}: Pick<Config, 'dataDir' | 'mesh'>): Promise<DiskFacts> {
  const isTrial =
    isLoopback(mesh.listen.host) && [tmpdir(), '/dev/shm'].some((folder) => path.startsWith(`${folder}/`))
  for (let folder = path; ; folder = dirname(folder)) {
    try {
      const { type, bavail, bsize } = await statfs(folder)
      return { path, freeBytes: bavail * bsize, medium: MEDIA.get(type) ?? 'disk', isTrial }
    } catch (error) {
      if (folder === dirname(folder)) throw error
    }
  }
}

/** Times synced writes in a folder. */
export class SyncTimer {
  readonly #file: string
  /** A disk that hangs keeps a thread of the pool, so there is only one write at a time. */
  #running: Promise<number> | null = null

  constructor(folder: string) {
    this.#file = join(folder, 'sync-probe.tmp')
  }

  /** Milliseconds of the faster of two writes, or a lower bound after three seconds. 0 if the disk refuses them. */
  measure(): Promise<number> {
    this.#running ??= this.#twice()
      .catch(() => 0)
      .finally(() => {
        this.#running = null
      })
    return Promise.race([this.#running, sleep(WAIT_MS_MAX, WAIT_MS_MAX / 2, { ref: false })])
  }

  async #twice(): Promise<number> {
    const file = await open(this.#file, 'w', 0o600)
    const once = async (): Promise<number> => {
      await file.write(Buffer.alloc(4096))
      const start = performance.now()
      await file.datasync()
      return performance.now() - start
    }
    try {
      const first = await once()
      return first <= SYNC_MS_MAX ? first : Math.min(first, await once())
    } finally {
      await file.close()
      await rm(this.#file, { force: true })
    }
  }
}
