import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import { type ConsensusClient, SETTINGS_KEY, type StateView } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import type { NodeSettings } from './node-settings.ts'
import { type SeenRecord, seenFile, seenIn } from './record.ts'

interface FollowerCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'status' | 'onStatus'>
  readonly settings: NodeSettings
  readonly log: Logger
}

/** How long a node that has come into another cluster waits to catch up with it. */
const CATCH_UP_MS = 600_000

/** Hands each new record of the replicated state to the settings of this node, and keeps it in the data directory. */
export class RecordFollower {
  readonly #with: FollowerCollaborators
  readonly #file: KeptFile
  readonly #stopped = new AbortController()
  #seen: SeenRecord
  #unwatch: readonly (() => void)[] = []

  /** `seen`: what the data directory held at the start. */
  constructor(seen: SeenRecord, collaborators: FollowerCollaborators) {
    this.#seen = seen
    this.#with = collaborators
    this.#file = new KeptFile(
      { path: seenFile(collaborators.settings.running.dataDir), throttleMs: 0 },
      collaborators,
    )
  }

  /** Waits for no leader. */
  async start(): Promise<void> {
    const { client, log } = this.#with
    const look = (): void => {
      this.#look().catch((err: unknown) => {
        if (!isConsensusError(err) && !this.#stopped.signal.aborted)
          log.error({ err }, 'the settings of the cluster were not applied')
      })
    }
    this.#unwatch = [client.watch({ kind: 'key', key: SETTINGS_KEY }, look), client.onStatus(look)]
    look()
  }

  async stop(): Promise<void> {
    for (const unwatch of this.#unwatch) unwatch()
    this.#stopped.abort()
    await this.#file.flush()
  }

  async #look(): Promise<void> {
    const { client } = this.#with
    const { clusterId, leader } = client.status()
    if (this.#seen.clusterId === null || this.#seen.clusterId === clusterId) {
      const { view } = await client.read('stale')
      // After a start the state is older than the file for a while, and without a quorum it may stay so.
      if (view.appliedIndex >= this.#seen.index) this.#take(view, clusterId)
    } else if (leader !== null) {
      // The indexes of two clusters cannot be compared.
      const { view } = await client.read('default', { signal: this.#stopped.signal, timeoutMs: CATCH_UP_MS })
      this.#take(view, clusterId)
    }
  }

  #take(view: StateView, clusterId: string | null): void {
    const seen = seenIn(view, clusterId)
    if (seen === null) {
      this.#with.log.warn(
        `${SETTINGS_KEY} holds no settings; the last ones stay, and \`constellation settings set\` replaces it`,
      )
      return
    }
    const isNew = !isDeepStrictEqual(seen.settings, this.#seen.settings)
    if (!isNew && [null, clusterId].includes(this.#seen.clusterId)) return
    this.#seen = seen
    this.#file.save(() => JSON.stringify(this.#seen))
    if (isNew) this.#with.settings.follow(seen.settings)
  }
}
