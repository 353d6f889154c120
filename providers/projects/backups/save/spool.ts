import { mkdir, open, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { countGarbage } from '../../../../runtime/garbage.ts'
import type { ResticPart, TransferListener } from '../../../restic/repository.ts'
import { refused } from '../../model/errors.ts'
import type { Roots } from '../../runner/folders.ts'
import { isPlainPath } from '../../spec/bounds.ts'
import type { BackupHost } from '../backup-host.ts'

const ROOM_STEP_BYTES = 32 * 2 ** 20

/** The files that the agent stages for restic during one backup: dumps, images and the manifest. Only the agent and root can read them. */
export class BackupSpool {
  readonly #host: BackupHost
  readonly #id: string
  /** Maps each top-level folder of the backup, such as `dumps`, to its staging folder on this host. */
  readonly #folders = new Map<string, string>()

  constructor(host: BackupHost, id: string) {
    this.#host = host
    this.#id = id
  }

  get parts(): readonly ResticPart[] {
    return [...this.#folders].map(([path, folder]) => ({ path, place: { path: folder } }))
  }

  /** Stages a small file for the backup in the in-memory folder, because it may hold secrets. @param path in the backup, within a folder */
  async writeSecret(path: string, content: Buffer | string, mode = 0o600): Promise<void> {
    await writeFile(await this.#prepare('volatile', path), content, { mode })
  }

  /** Stages a large file for the backup on disk, and fails before the disk is full. @param path must not share its top folder with secret files */
  async writeLarge(
    path: string,
    fill: (write: (bytes: Buffer) => Promise<void>) => Promise<void>,
    onProgress: TransferListener,
  ): Promise<void> {
    await using file = await open(await this.#prepare('durable', path), 'w', 0o600)
    let [written, allowed] = [0, 0]
    await fill(async (bytes) => {
      if (written >= allowed) {
        // Flush the file regularly, because gigabytes of dirty pages would delay the syncs of the Raft log on the same disk.
        await file.datasync()
        await this.#host.demandSpoolRoom(ROOM_STEP_BYTES)
        allowed = written + ROOM_STEP_BYTES
      }
      await file.appendFile(bytes)
      countGarbage(bytes.length)
      written += bytes.length
      onProgress(written, null)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const root of Object.values(this.#host.spoolRoots))
      await rm(join(root, this.#id), { recursive: true, force: true })
  }

  async #prepare(root: keyof Roots, path: string): Promise<string> {
    const [top = ''] = path.split('/')
    const folder = join(this.#host.spoolRoots[root], this.#id)
    if (!isPlainPath(path)) throw refused(`${JSON.stringify(path)} is not a plain relative path`)
    this.#folders.set(top, join(folder, top))
    await mkdir(dirname(join(folder, path)), { recursive: true, mode: 0o700 })
    return join(folder, path)
  }
}
