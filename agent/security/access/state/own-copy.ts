import { join } from 'node:path'
import type { Logger } from 'pino'
import {
  ACCESS_PREFIX,
  type CallOptions,
  type ConsensusClient,
  FEATURE_PREFIX,
  SOURCES_PREFIX,
  type StateView,
} from '../../../../consensus/client.ts'
import { isConsensusError } from '../../../../consensus/errors.ts'
import { Follower } from '../../../../consensus/records/follower.ts'
import { parseLike } from '../../../../consensus/records/json.ts'
import { type Ownership, replaceFile } from '../../../../runtime/atomic-file.ts'
import { KeptFile } from '../../../../runtime/kept-file.ts'
import { Directory } from './directory.ts'
import type { AccessEntry } from './records.ts'

const FILE = 'access.json'
const AWAITED = '"awaited"'
const FILE_EXAMPLE = { clusterId: '', entries: [{ key: '', text: '', createIndex: 0, modifyIndex: 0 }] }
const SAVE_THROTTLE_MS = 100
/** What only root may change or read without access control, whether any host runs projects or not. */
const GUARDED = [SOURCES_PREFIX, `${FEATURE_PREFIX}projects/secrets/`]

interface CopyCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'status'>
  readonly log: Logger
  readonly onChange: () => void
}

/** Tells a node before its first start that there are rules, so that it refuses requests until a leader has sent them. */
export async function awaitRules(dataDir: string, ownership: Ownership): Promise<void> {
  await replaceFile(join(dataDir, FILE), AWAITED, { ownership })
}

/**
 * This node's copy of the directory. It follows the replicated state and is also kept in `access.json`, because after a restart
 * that state is older than it was, and on a node outside the Raft group it is empty.
 */
export class OwnAccessCopy {
  directory = new Directory([])
  /** `leader`: it has been current once in this run. Until then: what became of the file of the last run. */
  basis: 'nothing' | 'unusable' | 'file' | 'leader' = 'nothing'
  /** The log index up to which it has every change. */
  seenIndex = 0
  /** Whether it may lack a change, because its last attempt to read the replicated state has failed. */
  hasFailed = false
  /** Whether the cluster has a source or a secret. Only a read that a leader has confirmed ends that, and no restart. */
  hasGuarded = false
  /** What the file says of it. */
  #hadGuarded = false
  readonly #with: CopyCollaborators
  readonly #file: KeptFile
  readonly #follower: Follower
  readonly #stopped = new AbortController()

  constructor(dataDir: string, collaborators: CopyCollaborators) {
    this.#with = collaborators
    this.#file = new KeptFile({ path: join(dataDir, FILE), throttleMs: SAVE_THROTTLE_MS }, collaborators)
    this.#follower = new Follower(
      { selector: { kind: 'prefix', prefix: ACCESS_PREFIX } },
      {
        ...collaborators,
        take: (view, isCurrent) => {
          this.hasGuarded =
            (this.hasGuarded && !isCurrent) || GUARDED.some((prefix) => view.kvList(prefix).length > 0)
          this.#take(view, isCurrent)
          if (this.hasGuarded !== this.#hadGuarded) this.#save(this.directory)
          this.#setFailed(false)
        },
        failed: () => this.#setFailed(true),
        alsoOn: (wake) => {
          const stops = GUARDED.map((prefix) => collaborators.client.watch({ kind: 'prefix', prefix }, wake))
          return () => {
            for (const stop of stops) stop()
          }
        },
      },
    )
  }

  /** @throws what the first read throws, so that a node does not take rules that it could not read for none */
  async start(): Promise<void> {
    const warning = `cannot use ${this.#file.path}: requests are refused until a leader is reached`
    if (!(await this.#file.load((text) => this.#load(text), warning))) this.basis = 'unusable'
    await this.#follower.refresh('stale')
    await this.#follower.start()
    void this.#confirm(this.#stopped.signal)
  }

  async stop(): Promise<void> {
    this.#stopped.abort()
    await this.#follower.stop()
    await this.#file.flush()
  }

  /** The directory with every change that was acknowledged before this call. @throws ConsensusError as `read` */
  async current(call: CallOptions): Promise<Directory> {
    await this.#follower.refresh('default', call)
    return this.directory
  }

  async #confirm(signal: AbortSignal): Promise<void> {
    while (this.basis !== 'leader' && !signal.aborted) {
      try {
        await this.current({ signal })
      } catch (error) {
        // The read has waited for a leader. Any other failure ends the agent elsewhere.
        if (!isConsensusError(error, 'CST_NO_LEADER')) return
      }
    }
  }

  #setFailed(hasFailed: boolean): void {
    if (hasFailed === this.hasFailed) return
    this.hasFailed = hasFailed
    this.#with.onChange()
  }

  #take(view: StateView, isCurrent: boolean): void {
    const { directory: before, basis } = this
    if (!isCurrent && view.appliedIndex < before.index) return
    if (basis === 'leader' && isUnchanged(view, before)) {
      this.seenIndex = view.appliedIndex
      return
    }
    const entries = view
      .kvList(ACCESS_PREFIX)
      .map(({ key, value, createIndex, modifyIndex }): AccessEntry => {
        const known = basis === 'leader' ? before.entries.get(key) : undefined
        if (known?.modifyIndex === modifyIndex) return known
        return { key, text: Buffer.from(value).toString(), createIndex, modifyIndex }
      })
    this.directory = new Directory(entries, before)
    // Only now: after a failure above, old rules must not pass for new ones.
    this.seenIndex = view.appliedIndex
    if (isCurrent) this.basis = 'leader'
    const isUsed = entries.length + before.entries.size > 0 || basis === 'unusable'
    if (isUsed) this.#save(before)
    this.#with.onChange()
  }

  #save(before: Directory): void {
    if (this.basis !== 'leader' && this.basis !== 'file') return
    const { directory, hasGuarded } = this
    const { clusterId } = this.#with.client.status()
    const more = hasGuarded ? { hasGuarded } : {}
    this.#file.save(() => JSON.stringify({ clusterId, entries: [...directory.entries.values()], ...more }))
    if (before.onSince('access') === directory.onSince('access') && hasGuarded === this.#hadGuarded) return
    this.#hadGuarded = hasGuarded
    this.#file.flush().catch(() => {
      // The file logs the failure and tries again.
    })
  }

  #load(text: string): void {
    this.basis = 'unusable'
    if (text === AWAITED) return
    const kept = parseLike(FILE_EXAMPLE, text)
    if (kept === null) throw new Error('it holds no list of keys')
    if (kept.clusterId !== this.#with.client.status().clusterId) throw new Error('it is from another cluster')
    this.directory = new Directory(kept.entries)
    this.hasGuarded = this.#hadGuarded = 'hasGuarded' in kept
    this.basis = 'file'
  }
}

function isUnchanged(view: StateView, { entries, index }: Directory): boolean {
  if (view.kvPrefixIndex(ACCESS_PREFIX) === index) return true
  const present = view.kvList(ACCESS_PREFIX)
  // A takeover can bring an older version of an entry back.
  return (
    present.length === entries.size &&
    present.every(({ key, modifyIndex }) => modifyIndex === entries.get(key)?.modifyIndex)
  )
}
