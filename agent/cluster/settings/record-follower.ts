import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import {
  type CallOptions,
  type ConsensusClient,
  SETTINGS_KEY,
  type StateView,
} from '../../../consensus/client.ts'
import { Follower } from '../../../consensus/records/follower.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import type { NodeSettings } from './node-settings.ts'
import { encodeRecord, type SeenRecord, seenFile, seenIn } from './record.ts'

interface FollowerCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'watch' | 'status' | 'onStatus'>
  readonly settings: NodeSettings
  readonly log: Logger
}

/** Hands each new record of the replicated state to the settings of this node, and keeps it in the data directory. */
export class RecordFollower {
  readonly #with: FollowerCollaborators
  readonly #file: KeptFile
  readonly #follower: Follower
  #seen: SeenRecord

  /** `seen`: what the data directory held at the start. */
  constructor(seen: SeenRecord, collaborators: FollowerCollaborators) {
    this.#seen = seen
    this.#with = collaborators
    this.#file = new KeptFile(
      { path: seenFile(collaborators.settings.running.dataDir), throttleMs: 0 },
      collaborators,
    )
    const { client, log } = collaborators
    this.#follower = new Follower(
      {
        selector: { kind: 'key', key: SETTINGS_KEY },
        // The indexes of two clusters cannot be compared, so only a leader can say that the state is the newer one.
        consistency: () => (this.#isSameCluster() || client.status().leader === null ? 'stale' : 'default'),
      },
      {
        client,
        log,
        take: (view, isCurrent, call) =>
          this.#seen.isProposal && view.kvGet(SETTINGS_KEY) === undefined
            ? this.#propose(call)
            : this.#take(view, isCurrent),
        alsoOn: (wake) => client.onStatus(wake),
      },
    )
  }

  /** Waits for no leader. */
  start(): Promise<void> {
    return this.#follower.start()
  }

  async stop(): Promise<void> {
    await this.#follower.stop()
    await this.#file.flush()
  }

  #isSameCluster(): boolean {
    return [null, this.#with.client.status().clusterId].includes(this.#seen.clusterId)
  }

  /** Commits the settings of `init`. The agent runs with them meanwhile, so those that are read at the start need no restart. */
  async #propose(call: CallOptions): Promise<void> {
    const { client } = this.#with
    const { leader, peers } = client.status()
    if (leader === null) return
    // The configuration was changed after `init`, and the host has joined others. Their behaviour must stay.
    if (peers.length > 1) return this.#take((await client.read('default', call)).view, true)
    const value = encodeRecord(this.#seen.settings)
    await client.propose({ type: 'kv.set', key: SETTINGS_KEY, value, flags: 0n, cas: 0 }, call)
  }

  #take(view: StateView, isCurrent: boolean): void {
    // After a start the state is older than the file for a while, and without a quorum it may stay so.
    if (!isCurrent && (!this.#isSameCluster() || view.appliedIndex < this.#seen.index)) return
    const seen = seenIn(view, this.#with.client.status().clusterId)
    if (seen === null) {
      this.#with.log.warn(
        `${SETTINGS_KEY} holds no settings; the last ones stay, and \`constellation settings set\` replaces it`,
      )
      return
    }
    const isNew = !isDeepStrictEqual(seen.settings, this.#seen.settings)
    if (!isNew && this.#isSameCluster() && !this.#seen.isProposal) return
    this.#seen = seen
    this.#file.save(() => JSON.stringify(this.#seen))
    if (isNew) this.#with.settings.follow(seen.settings)
  }
}
