import type { Clock } from '../../runtime/clock.ts'
import { SharedRounds } from '../forwarding/shared-rounds.ts'
import { below, type Keyspace, type Stored } from './keyspace.ts'
import { folderOf, foreignLog, type Generation, HEAD, type Position, readHead } from './layout.ts'
import type { LogCopy } from './log-copy.ts'
import { loadSnapshot } from './snapshots.ts'

/** A watch that brings nothing for this long, although the log has grown, is given up. */
const SILENT_WATCH_MS = 2000

type LogName = Pick<Generation, 'clusterId' | 'era'>

/** Keeps a copy up to date with the log in etcd, and never applies an entry after a gap. */
export class LogReader {
  readonly #keys: Keyspace
  readonly #copy: LogCopy
  readonly #clock: Clock
  readonly #rounds = new SharedRounds(() => this.#sync())
  #syncedAt = Number.NEGATIVE_INFINITY
  #isWatching = false
  /** Set for good once the log went back: later entries would belong to another history. */
  #wentBack: Error | null = null

  constructor(keys: Keyspace, copy: LogCopy, clock: Clock) {
    this.#keys = keys
    this.#copy = copy
    this.#clock = clock
  }

  /** Milliseconds since the copy was last known to be current. */
  get silentMs(): number {
    return this.#clock.now() - this.#syncedAt
  }

  get isWatching(): boolean {
    return this.#isWatching
  }

  /** Resolves once the copy has every entry that was written before this call. @throws Error */
  sync(): Promise<void> {
    return this.#rounds.join()
  }

  /** Reads what the copy lacks from the keys, which no compaction removes. Answers the revision to watch from. @throws Error */
  async catchUp(name: LogName): Promise<number> {
    const copy = this.#copy
    await this.#head(name)
    const snapshot = await loadSnapshot(this.#keys, copy.position)
    // The head is read after the snapshot, so it is not older, and it vouches that the snapshot is of this log.
    const head = await this.#head(name)
    if (snapshot !== null) copy.replace(snapshot)
    const from = copy.position as Position
    const stored = head.revision === from.revision ? [] : await this.#keys.list([folderOf('log', from), HEAD])
    const entries = stored.filter(({ revision }) => revision > from.revision && revision <= head.revision)
    if (from.count + entries.length !== head.count) throw this.#gap()
    for (const entry of entries.sort((a, b) => a.revision - b.revision)) copy.apply(entry)
    return head.readAt + 1
  }

  /** Applies entries as they are written, until something fails. */
  async watch(revision: number): Promise<void> {
    let entry: Stored | undefined
    this.#isWatching = true
    try {
      await this.#keys.watch(below('log'), revision, (writes) => {
        for (const write of writes) {
          if (write.key !== HEAD) entry = write
          else if (entry?.revision === write.revision && write.version - 1 === this.#copy.position?.count)
            this.#copy.apply(entry)
          else throw this.#gap()
        }
      })
    } finally {
      this.#isWatching = false
    }
  }

  async #sync(): Promise<void> {
    const copy = this.#copy
    if (copy.position === null) throw new Error('the log is not read yet')
    const { revision } = await this.#head(copy.position)
    if (copy.position.revision < revision) await this.#awaitWatch(revision)
    this.#syncedAt = this.#clock.now()
  }

  async #awaitWatch(revision: number): Promise<void> {
    let seen = this.#copy.position
    const guard = setInterval(() => {
      if (this.#isWatching && seen === this.#copy.position)
        this.#keys.endpoints.drop(new Error('the watch is silent'))
      seen = this.#copy.position
    }, SILENT_WATCH_MS)
    await this.#copy.reach(revision).finally(() => clearInterval(guard))
  }

  async #head({ clusterId, era }: LogName): Promise<Position & { readonly readAt: number }> {
    if (this.#wentBack !== null) throw this.#wentBack
    const known = this.#copy.position
    const head = await readHead(this.#keys)
    const log = `the log below "${this.#keys.prefix}"`
    if (head === null) throw new Error(`${log} is missing: it was deleted, or the etcd settings are wrong`)
    if (head.clusterId !== clusterId) throw foreignLog(this.#keys)
    if (head.era !== era) throw new Error(`${log} is of another move than this node knows`)
    if (known === null || (head.revision >= known.revision && head.count >= known.count)) return head
    const reason = new Error(
      `${log} went back, as after a restore of etcd; to accept that, stop all agents and then start them`,
    )
    // Old versions of etcd can answer one read with stale data.
    if (((await readHead(this.#keys))?.count ?? 0) < known.count) {
      this.#wentBack = reason
      this.#keys.endpoints.drop(reason)
    }
    throw reason
  }

  #gap(): Error {
    return new Error(`entries of the log below "${this.#keys.prefix}" are missing`)
  }
}
