import { join, relative } from 'node:path'
import { PassThrough } from 'node:stream'
import { byLine } from '../../runtime/by-line.ts'
import { countGarbage } from '../../runtime/garbage.ts'
import { parseJson } from '../../runtime/json.ts'
import { abortable } from '../../runtime/wait.ts'
import { BLOCK_BYTES } from '../helpers/output-pipe.ts'
import type { FileLook } from '../host-files/file-entry.ts'
import { ResticError, type ResticErrorCode } from './errors.ts'
import type { BackupHelpers } from './helpers.ts'
import { argumentsFor, lookInResticSnapshot } from './listing.ts'
import { demandProgram, multicastHostsOf, sftpCleanup, sftpSetAside, shownHostKey } from './logins.ts'
import { withRelay } from './relay.ts'
import { repairRepository, setAsideInBucket, setAsideInStore } from './repair.ts'
import {
  BACKUP_ROOT,
  type Repository,
  type RepositoryAccess,
  type RepositoryProbe,
  type ResticPart,
  type ResticSnapshotChoice,
  type SavedResticSnapshot,
  type SaveRequest,
} from './repository.ts'
import { requireParts, restoreFlags, writeParts } from './restore.ts'
import type { ResticRunner, RunRestic } from './runner.ts'
import { saveResticSnapshot } from './save.ts'
import type { ResticSnapshot, Retention } from './snapshot.ts'
import { parseTarget } from './target.ts'
import { resticVersion } from './version.ts'

interface ListedResticSnapshot {
  readonly short_id: string
  readonly time: string
  readonly hostname?: string
  readonly tags?: readonly string[]
}

/** Matches restic's warnings about a snapshot that it cannot load or change. They count as failures, although restic exits with 0. */
const SKIPPED = /^(Ignoring|could not load snapshots|unable to modify the tags)/im
/** Hint for a wrong password on S3. With the bucket in the host name, restic takes the prefix for the bucket, and blames the password. */
const BUCKET_HINT =
  '. If the host name begins with the bucket, that is the cause instead: write s3:https://HOST/BUCKET/PREFIX'
const LIST_BYTES_MAX = 16 * 1024 * 1024

/** Translates the methods of `Repository` into commands of restic. */
export class HostRepository implements Repository {
  readonly #access: RepositoryAccess
  readonly #runner: ResticRunner
  readonly #helpers: BackupHelpers
  readonly #isProof: boolean

  /** @param isProof the repository is being verified: restic's cache is not used, and restored files are read again and compared */
  constructor(access: RepositoryAccess, runner: ResticRunner, helpers: BackupHelpers, isProof: boolean) {
    this.#isProof = isProof
    this.#access = access
    this.#runner = runner
    this.#helpers = helpers
  }

  probe(signal: AbortSignal): Promise<RepositoryProbe> {
    return this.#work(signal, async () => {
      const target = parseTarget(this.#access.address)
      let hostKey: string | null = null
      if (target.kind === 'sftp') {
        demandProgram('ssh', this.#runner.node)
        hostKey = this.#access.hostKey ?? (await abortable(shownHostKey(target), signal))
      }
      const call = { args: ['cat', 'config', '--no-lock', '--no-cache'], refusesBare: true }
      const probe = await this.#runner
        .run({ ...this.#access, hostKey }, call, signal)
        .catch(unless('RESTIC_MISSING'))
        .then((code): RepositoryProbe => ({ state: code === null ? 'missing' : 'opens', hostKey }))
        .catch(unless('RESTIC_BARE'))
      return probe ?? { state: 'missing', hostKey, isBare: true }
    })
  }

  async create(signal: AbortSignal): Promise<void> {
    await this.#work(signal, (run) => run({ args: ['init'] }))
  }

  resticSnapshots(signal: AbortSignal): Promise<readonly ResticSnapshot[]> {
    return this.#work(signal, async (run) => {
      const list = (): Promise<ListedResticSnapshot[]> =>
        listOf(run, ['snapshots', '--no-lock'], /^could not load/m)
      // Without a lock, a restic snapshot may be deleted between the listing and its reading.
      return ((await list().catch(unless('RESTIC_FAILED', 'RESTIC_INCOMPLETE'))) ?? (await list()))
        .map(({ short_id: id, time, hostname: host = '', tags = [] }) => ({
          id,
          atMs: Date.parse(time),
          host,
          tags,
        }))
        .sort((a, b) => a.atMs - b.atMs)
    })
  }

  save(request: SaveRequest, signal: AbortSignal): Promise<SavedResticSnapshot> {
    return this.#work(signal, (run) => saveResticSnapshot(run, request))
  }

  async setTags(id: string, tags: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#work(signal, (run) =>
      run({ args: ['tag', `--set=${tags.join()}`, '--', id], fatal: SKIPPED }),
    )
  }

  async forget(ids: readonly string[], signal: AbortSignal): Promise<void> {
    if (ids.length > 0) await this.#work(signal, (run) => run({ args: ['forget', '--', ...ids] }))
  }

  async expire(tag: string, keep: Retention, signal: AbortSignal): Promise<number> {
    const rules = Object.entries(keep).map(([period, count]) => `--keep-${period}=${count}`)
    const args = ['forget', '--quiet', `--tag=${tag}`, '--group-by=host', '--keep-within=24h', ...rules]
    const groups = await this.#work(signal, (run) =>
      listOf<{ remove: unknown[] | null }>(run, args, /^unable to remove/m),
    )
    return groups.flatMap(({ remove }) => remove ?? []).length
  }

  prune(signal: AbortSignal): Promise<void> {
    return this.#work(signal, async (run) => {
      const args = ['prune', '--cleanup-cache']
      const isFull = (await run({ args, isBackground: true }).catch(unless('RESTIC_FULL'))) === null
      const target = parseTarget(this.#access.address)
      if (target.kind === 'sftp')
        await this.#helpers.demand(
          { ...sftpCleanup(target, this.#access), hosts: await multicastHostsOf(target) },
          signal,
        )
      // Without room to repack, the files that are wholly unused can still go.
      if (isFull) await run({ args: [...args, '--max-repack-size=0'] })
    })
  }

  repair(signal: AbortSignal): Promise<number> {
    return this.#work(signal, async (run) =>
      repairRepository(run, await resticVersion(), (packs) => this.#setAside(packs, signal)),
    )
  }

  async find(id: string, names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    if (names.length === 0) return []
    const args = ['find', '--no-lock', `--snapshot=${id}`, '--', ...names]
    const found = await this.#work(signal, (run) =>
      listOf<{ matches: { path: string; type: string }[] }>(run, args, SKIPPED),
    )
    return found
      .flatMap(({ matches }) => matches)
      .flatMap(({ path, type }) => (type === 'file' ? relative(BACKUP_ROOT, path) : []))
  }

  lookAt(resticSnapshot: ResticSnapshotChoice, path: string, signal: AbortSignal): Promise<FileLook | null> {
    return this.#work(signal, (run) => lookInResticSnapshot(run, resticSnapshot, path))
  }

  async *read(
    resticSnapshot: ResticSnapshotChoice,
    path: string,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer> {
    const left = new AbortController()
    const ended = AbortSignal.any([signal, left.signal])
    const output = new PassThrough()
    // Waiting for the reader counts as progress, so a slow or paused reader is not the target's fault.
    let pieces = 0
    const steps = (): number => (output.writableLength > 0 ? ++pieces : pieces)
    const held = { pieces: [] as Buffer[], bytes: 0 }
    const takeBlock = (): Buffer => {
      held.bytes = 0
      const all = held.pieces.splice(0)
      return all.length === 1 ? (all[0] as Buffer) : Buffer.concat(all)
    }
    const onOutput = async (bytes: Buffer): Promise<void> => {
      countGarbage(bytes.length)
      held.pieces.push(bytes)
      held.bytes += bytes.length
      if (held.bytes >= BLOCK_BYTES)
        await abortable(new Promise((resolve) => output.write(takeBlock(), resolve)), ended)
      pieces++
    }
    const args = ['dump', '--no-lock', ...argumentsFor(resticSnapshot), join(BACKUP_ROOT, path)]
    const dumped = this.#work(ended, (run) =>
      run({ args, onOutput, steps, hasBulkOutput: true, onlyReads: true }),
    ).then(
      () => output.end(takeBlock()),
      (error) => output.destroy(error),
    )
    try {
      yield* output
    } finally {
      left.abort()
      await dumped
    }
  }

  async restore(
    id: string,
    parts: readonly ResticPart[],
    onWritten: (bytes: number) => void,
    signal: AbortSignal,
  ): Promise<void> {
    if (parts.length === 0) return
    const paths = parts.flatMap(({ place, isFile = false }) =>
      'path' in place ? { path: place.path, isFile } : [],
    )
    if (paths.length > 0) await this.#helpers.demand(this.#helpers.commandFor('createPaths', paths), signal)
    const flags = restoreFlags(await resticVersion(), this.#isProof)
    await this.#work(signal, async (run) => {
      const results = await Promise.allSettled([
        requireParts(run, id, parts),
        writeParts(run, id, parts, onWritten, flags),
      ])
      for (const result of results) if (result.status === 'rejected') throw result.reason
    })
  }

  async #setAside(packs: readonly string[], signal: AbortSignal): Promise<void> {
    const target = parseTarget(this.#access.address)
    if (target.kind === 'sftp')
      return this.#helpers.demand(
        { ...sftpSetAside(target, this.#access, packs), hosts: await multicastHostsOf(target) },
        signal,
      )
    if (target.kind === 's3') {
      for (const pack of packs) await setAsideInBucket(target.address, this.#access, pack, signal)
      return
    }
    const stored = { name: this.#access.name, path: target.path }
    await withRelay(this.#runner.dialerOf(target.node), stored, signal, async ({ url }, ended) => {
      for (const pack of packs) await setAsideInStore(url, pack, ended)
    })
  }

  /** Gives `work` a way to run restic, and names the target in its errors. */
  async #work<T>(signal: AbortSignal, work: (run: RunRestic) => Promise<T>): Promise<T> {
    const { address, kind } = parseTarget(this.#access.address)
    try {
      return await work((call) =>
        this.#runner.run(this.#access, { ...call, skipsCache: this.#isProof }, signal),
      )
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof ResticError)) throw error
      const hint = kind === 's3' && error.code === 'RESTIC_WRONG_PASSWORD' ? BUCKET_HINT : ''
      throw new ResticError(error.code, `target "${address}": ${error.message}${hint}`)
    }
  }
}

/** Returns the JSON list that a command prints. Some commands print nothing instead of an empty list. */
async function listOf<T>(run: RunRestic, args: readonly string[], fatal: RegExp): Promise<T[]> {
  let list: T[] = []
  let bytes = 0
  const take = byLine((line) => {
    const value = parseJson(line)
    if (Array.isArray(value)) list = value
  })
  const onOutput = (chunk: Buffer): void => {
    bytes += chunk.length
    if (bytes > LIST_BYTES_MAX)
      throw new ResticError('RESTIC_FAILED', `the answer of \`restic ${args[0]}\` is too long`)
    take(chunk)
  }
  await run({ args: ['--json', ...args], fatal, onOutput })
  take(Buffer.from('\n'))
  return list
}

/** For `catch`: returns null for an error with one of these codes, and throws any other again. */
function unless(...codes: ResticErrorCode[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof ResticError && codes.includes(error.code)) return null
    throw error
  }
}
