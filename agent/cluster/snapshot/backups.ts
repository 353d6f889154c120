import type { FileHandle } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import {
  type CallOptions,
  type ConsensusClient,
  type Consistency,
  isOwnOrOrigin,
  type KeyRecord,
  type SavedKeys,
} from '../../../consensus/client.ts'
import { restoreFailed } from '../../../consensus/errors.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { RestoreLock } from '../../security/access/state/restore-lock.ts'
import type { ClusterLevel } from '../levels/cluster-level.ts'
import type { Archive, ArchiveMeta } from './archive.ts'
import { Contents, isStreamed, partOf } from './contents.ts'
import type { Choices } from './decision.ts'
import { RestoreRefusal } from './errors.ts'
import type { RestoreContext, RestoreReport } from './plan.ts'

const planModule = onFirstUse<typeof import('./plan.ts')>(import.meta, './plan.ts')

import { bytesOf, spool } from './spool.ts'

const archiveModule = onFirstUse<typeof import('./archive.ts')>(import.meta, './archive.ts')

/** The parts of a large restore keep the nodes busy, and giving up then would waste them. */
const LAST_STEPS_TIMEOUT_MS = 30_000

/** An archive about to be written out. */
export interface SavedArchive {
  readonly meta: ArchiveMeta
  /** The bytes of the archive. The stream must be read to its end or destroyed. */
  open(): Readable
  readonly knownLeader: boolean
  readonly lastContactMs: number
}

/** Reads and replaces all keys at once: the `KeyBackup` of consensus/. */
interface Keys {
  read(consistency: Consistency, options: CallOptions): Promise<SavedKeys>
  restore(
    batches: AsyncIterable<readonly KeyRecord[]>,
    call: CallOptions,
    how: { isFull: boolean },
  ): Promise<void>
}

export interface RestoreCall extends CallOptions {
  /** Throws if the caller has lost the right to restore. It is called last, when no token can change any more. */
  confirm(call: CallOptions): Promise<void>
}

/** Names of the cluster and of this node, and the folder in which an archive waits while it is restored. */
interface BackupsOptions {
  readonly cluster: string
  readonly node: string
  readonly dataDir: string
}

interface BackupsCollaborators extends RestoreContext {
  readonly keys: Keys
  readonly levels: Pick<ClusterLevel, 'needed' | 'refusal' | 'require'>
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'status'>
  /** Unix milliseconds. */
  readonly wall: () => number
}

/**
 * Saves all keys of the cluster as an archive and restores them. An archive holds keys, values and flags of one moment, and
 * neither sessions nor locks. Operators use it through the HTTP API, and `ClusterSnapshotSchedule` writes one to a folder every so
 * often. `archive.ts` has the format: a tar (`tar.ts`) with the records of `key-codec.ts`. It is not a snapshot of the Raft log,
 * which `consensus/snapshots` makes.
 */
export class Backups {
  readonly #options: BackupsOptions
  readonly #with: BackupsCollaborators
  readonly #restores = new SerialQueue()

  constructor(options: BackupsOptions, collaborators: BackupsCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  /** Saves the present keys as an archive. @throws ConsensusError as `KeyBackup.read` */
  async save(
    consistency: Consistency,
    options: { readonly signal?: AbortSignal; readonly timeoutMs?: number } = {},
  ): Promise<SavedArchive> {
    return this.archiveOf(await this.#with.keys.read(consistency, options))
  }

  /** Makes an archive of these keys. */
  archiveOf(saved: SavedKeys): SavedArchive {
    const { index, term, clusterId, modifyIndex, records, knownLeader, lastContactMs } = saved
    const created = new Date(this.#with.wall()).toISOString()
    const { cluster, node } = this.#options
    const meta = {
      index,
      term,
      created,
      clusterId,
      cluster,
      node,
      modifyIndex,
      level: this.#with.levels.needed,
    }
    return {
      meta: { ...meta, keys: records.length },
      open: () => archiveModule().writeArchive(meta, records),
      knownLeader,
      lastContactMs,
    }
  }

  /** Returns the keys that open the sealed values of an archive that is saved now, the primary first. */
  clusterKeys(): readonly Uint8Array[] {
    return this.#with.ring.keys()
  }

  /**
   * Checks a whole archive, and then replaces all keys with those in it. The archive waits on the disk meanwhile, and the next
   * is not read before that has ended.
   * @throws ArchiveError, RestoreRefusal (nothing changed); ConsensusError as `KeyBackup.restore`; what `confirm` throws
   */
  restore(chunks: AsyncIterable<Uint8Array>, choices: Choices, call: RestoreCall): Promise<RestoreReport> {
    return this.#restores.run(async () => {
      const file = await spool(this.#options.dataDir, chunks)
      return this.#restore(file, choices, call).finally(() => file.close())
    })
  }

  async #restore(file: FileHandle, choices: Choices, call: RestoreCall): Promise<RestoreReport> {
    const { client, keys } = this.#with
    const { archive, contents } = await this.#check(file, call.signal)
    const planNow = async (options: CallOptions) => {
      const { view } = await client.read('consistent', options)
      const [here, there] = [client.status().clusterId ?? '', archive.meta.clusterId]
      const isOwn = there !== null && isOwnOrOrigin(here, there)
      return planModule().planRestore(archive, contents, { view, isOwn, choices }, this.#with)
    }
    let plan = await planNow(call)
    planModule().requireRoomIn(client.status().etcd, contents)
    await this.#with.levels.require(plan.level, call)
    const lock = new RestoreLock(client)
    await lock.clear(call, { isRestoring: true })
    async function* batches(): AsyncGenerator<readonly KeyRecord[]> {
      for await (const batch of archiveModule().readRecords(bytesOf(file)))
        yield batch.filter((each) => isStreamed(partOf(each)))
      // What the cluster keeps is read last, because tokens and settings may have changed while the rest was sent.
      await lock.take({ timeoutMs: LAST_STEPS_TIMEOUT_MS })
      plan = await planNow({ timeoutMs: LAST_STEPS_TIMEOUT_MS })
      await call.confirm({ timeoutMs: LAST_STEPS_TIMEOUT_MS })
      yield plan.records
    }
    await keys.restore(batches(), call, plan)
    await lock.release().catch(() => {
      // Whoever it hinders clears it.
    })
    return plan.report
  }

  async #check(file: FileHandle, signal?: AbortSignal): Promise<{ archive: Archive; contents: Contents }> {
    const contents = new Contents()
    const heldBytesMax = planModule().restorableBytes(this.#with.storeBytesMax())
    const archive = await archiveModule().readArchive(bytesOf(file), (record) => {
      if (signal?.aborted) throw restoreFailed('it was given up')
      contents.add(record)
      if (contents.heldBytes > heldBytesMax)
        throw new RestoreRefusal([planModule().tooLargeFor(contents.bytes)])
    })
    return { archive, contents }
  }
}
