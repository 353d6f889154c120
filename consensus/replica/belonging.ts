import type { Logger } from 'pino'
import { ConsensusError } from '../errors.ts'
import { EMPTY_CONFIGURATION, initialConfiguration } from '../raft/configuration.ts'
import type { HardState, SnapshotMeta } from '../raft/types.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { LogStore, Pledge, StoredState, StoreIdentity } from '../storage/log-store.ts'
import type { Participation } from './participation.ts'

interface BelongingCollaborators {
  readonly store: LogStore
  readonly participation: Pick<Participation, 'orFail'>
  readonly log: Logger
  /** Starts the protocol with what is stored. */
  readonly takePart: (stored: StoredState) => Promise<void>
}

/**
 * Which cluster this node belongs to, and to which founding attempt it has pledged itself. Both are as durable as the
 * store.
 */
export class Belonging {
  readonly #nodeId: string
  readonly #era: number
  readonly #with: BelongingCollaborators
  #identity: StoreIdentity | null = null
  #pledge: Pledge | null = null
  #initialising: Promise<void> | null = null

  constructor(
    { nodeId, era }: { readonly nodeId: string; readonly era: number },
    collaborators: BelongingCollaborators,
  ) {
    this.#nodeId = nodeId
    this.#era = era
    this.#with = collaborators
  }

  /** Null until this node belongs to a cluster. */
  get identity(): StoreIdentity | null {
    return this.#identity
  }

  get pledge(): Pledge | null {
    return this.#pledge
  }

  /**
   * Opens the store. If it belongs to a cluster, the node takes part in that cluster again.
   * @throws ConsensusError `CST_LOG_DAMAGED` if the store is another node's or cannot be used; what the store throws
   */
  async open(): Promise<void> {
    const stored = await this.#with.store.open()
    this.#pledge = stored.pledge
    if (stored.identity === null) return
    const { nodeId } = stored.identity
    if (nodeId !== this.#nodeId) {
      throw new ConsensusError(
        'CST_LOG_DAMAGED',
        `the data directory belongs to node ${nodeId}, not to ${this.#nodeId}`,
      )
    }
    this.#identity = stored.identity
    try {
      await this.#with.takePart(stored)
    } catch (error) {
      if (error instanceof ConsensusError) throw error
      const { message } = error as Error
      throw new ConsensusError('CST_LOG_DAMAGED', `what is stored cannot be used: ${message}`, {
        cause: error,
      })
    }
  }

  /** Stores the pledge; null gives it up. @throws ConsensusError `CST_STORAGE_FAILED`; then the node has ended. */
  async setPledge(pledge: Pledge | null): Promise<void> {
    await this.#with.participation.orFail(this.#with.store.setPledge(pledge))
    this.#pledge = pledge
  }

  /**
   * Becomes part of a cluster. A founder is given the ids of all founders, who all start from the same first
   * configuration. A node that the leader will add, and send a snapshot to, is given null. Does nothing if the node
   * already belongs to a cluster. `identity` changes only once it is durable, because other nodes act on it.
   */
  async initialise(clusterId: string, founders: readonly string[] | null): Promise<void> {
    if (this.#identity !== null) return
    this.#initialising ??= this.#initialise(clusterId, founders).finally(() => {
      this.#initialising = null
    })
    await this.#initialising
  }

  async #initialise(clusterId: string, founders: readonly string[] | null): Promise<void> {
    const { store, participation, log, takePart } = this.#with
    const identity: StoreIdentity = {
      nodeId: this.#nodeId,
      clusterId,
      ...(this.#era === 0 ? {} : { era: this.#era }),
    }
    const first = new StateMachine()
    if (founders !== null) first.skip(1)
    const meta: SnapshotMeta =
      founders === null
        ? { index: 0, term: 0, configuration: EMPTY_CONFIGURATION }
        : { index: 1, term: 1, configuration: initialConfiguration(founders) }
    const hardState: HardState = { term: meta.term, vote: '', commit: meta.index }
    await participation.orFail(store.initialise(identity, meta, first.snapshot(), hardState))
    this.#identity = identity
    const start = { index: meta.index, term: meta.term }
    await takePart({ identity, pledge: null, hardState, snapshot: meta, entries: [], logStart: start })
    log.info({ clusterId, founders: founders?.length ?? 0 }, 'this node is now part of a cluster')
  }
}
