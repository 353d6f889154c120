import { join } from 'node:path'
import type { Host } from '../../kernel/host.ts'
import type { Snapshot } from '../../programs/restic/snapshots.ts'

/** Of the repositories in the scenes. */
export const PASSWORD = 'sesame'
/** The default of `projects.data_dir`. */
export const DATA_DIR = '/var/lib/constellation-projects'

/** The paths of all entries below a folder of a host, which may be missing. */
export function pathsBelow(host: Host, folder: string): string[] {
  try {
    return host.files
      .list(folder)
      .flatMap(([name, { kind }]) => [
        join(folder, name),
        ...(kind === 'directory' ? pathsBelow(host, join(folder, name)) : []),
      ])
  } catch {
    return []
  }
}

/** A repository, as its owner reaches it with restic alone. */
export class StoredBackups {
  readonly host: Host
  readonly folder: string

  constructor(host: Host, target = `${DATA_DIR}/.backups`) {
    this.host = host
    this.folder = `${target}/ledger`
  }

  /** The variables for restic. */
  env(password = PASSWORD): Record<string, string> {
    return { RESTIC_REPOSITORY: this.folder, RESTIC_PASSWORD: password }
  }

  /** Runs restic, and returns its output. @throws Error unless it succeeds */
  restic(words: string, password?: string): Promise<string> {
    return this.host.must(['restic', ...words.split(' ')], { env: this.env(password) })
  }

  /** The restic snapshots with a tag, the oldest first. */
  async snapshots(tag = 'complete'): Promise<Snapshot[]> {
    return JSON.parse(await this.restic(`snapshots --json --no-lock --tag=${tag}`))
  }

  /** The paths of the files of one type, the largest first. */
  files(type: 'data' | 'keys' | 'locks'): string[] {
    const sizeOf = (path: string): number => this.host.files.find(path, 'stat').size
    const paths = pathsBelow(this.host, `${this.folder}/${type}`).filter((path) => /\w{64}$/.test(path))
    return paths.sort((a, b) => sizeOf(b) - sizeOf(a))
  }

  /** Lists what is wrong after a good backup: damage, a lock, an incomplete restic snapshot, or the loss of an earlier one. */
  async flaws(earlier: readonly Snapshot[]): Promise<string[]> {
    const locks = this.files('locks')
    const { err } = await this.host.run(['restic', 'check', '--read-data'], { env: this.env() })
    const ids = (await this.snapshots()).map(({ id }) => id)
    return [
      ...locks,
      ...(err === '' ? [] : [err]),
      ...(await this.snapshots('incomplete')).map(({ short_id }) => `${short_id} is incomplete`),
      ...earlier.flatMap(({ id, short_id }) => (ids.includes(id) ? [] : `${short_id} is gone`)),
    ]
  }

  /** Overwrites a few bytes in the middle of the largest pack, which are those of the largest file. Returns the function that puts it back. */
  spoil(): () => void {
    const [path = ''] = this.files('data')
    const sound = Buffer.from(this.host.files.find(path, 'open').content)
    this.host.writeFile(path, Buffer.from(sound).fill(0, sound.length >> 1, (sound.length >> 1) + 16))
    return () => void this.host.writeFile(path, sound)
  }
}
