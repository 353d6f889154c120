import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsensusClient } from '../../consensus/client.ts'
import { isConsensusError } from '../../consensus/errors.ts'
import type { Catalog } from '../../discovery/catalog/types.ts'
import type { NameRefusal } from '../../discovery/membership/types.ts'
import type { ForeignCluster } from '../cluster/lease-eligibility/foreign-cluster.ts'
import { obstacles, type ReadinessState } from './rules/readiness.ts'

/** Longest attempt to catch up with the leader. Milliseconds. */
const CATCH_UP_MS = 2000
/** The event loop counts as hung after this long without a beat. Milliseconds. */
const STALL_MS_MAX = 10_000
/**
 * How long after its start a node without a leader holds back its catalog, which may lack recent commits. After that an
 * incomplete catalog is better than none: a host that comes back alone must still find its own services. Milliseconds.
 */
const ALONE_MS = 10_000
/** Interval at which `whenComplete` looks again. Milliseconds. */
const LOOK_MS = 20

/**
 * Whether this node may get traffic, and why not. `synced` is a latch: once the node has been ready, its views keep answering
 * from what it knows, even without a leader.
 */
export class AgentReadiness {
  readonly #consensus: ConsensusClient
  readonly #catalog: Catalog
  readonly #mesh: { readonly identityInUseAt: string | null }
  readonly #externalNodes: { settled(): Promise<void> }
  readonly #foreign: ForeignCluster
  readonly #membership: { readonly refusal: NameRefusal | null }
  readonly #now: () => number
  readonly #startedAt: number
  #lastBeat: number
  #synced = false
  #caughtUpIndex: number | null = null
  #complete = false
  #stopping = false
  /** Somebody has asked the agent to leave, so no restart follows its stop. */
  isLeaving = false

  constructor(collaborators: {
    consensus: ConsensusClient
    catalog: Catalog
    mesh: { readonly identityInUseAt: string | null }
    /** Brings the external nodes into the catalog. */
    externalNodes: { settled(): Promise<void> }
    foreign: ForeignCluster
    membership: { readonly refusal: NameRefusal | null }
    now: () => number
  }) {
    this.#consensus = collaborators.consensus
    this.#catalog = collaborators.catalog
    this.#mesh = collaborators.mesh
    this.#externalNodes = collaborators.externalNodes
    this.#foreign = collaborators.foreign
    this.#membership = collaborators.membership
    this.#now = collaborators.now
    this.#startedAt = this.#now()
    this.#lastBeat = this.#startedAt
  }

  /** The main loop must call this regularly. `alive` detects when it no longer does. */
  beat(): void {
    this.#lastBeat = this.#now()
    void this.synced()
  }

  /**
   * Waits until this node has everything that was committed when it asked the leader. Its own log does not show how far
   * behind it is. Ends with the signal.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    while (this.#caughtUpIndex === null && !signal.aborted) {
      try {
        await this.#consensus.read('default', { timeoutMs: CATCH_UP_MS, signal })
        await this.#externalNodes.settled()
        this.#caughtUpIndex = this.#consensus.status().appliedIndex
      } catch (error) {
        // The read has already waited for a leader, so it is repeated at once. Any other failure ends the agent elsewhere.
        if (!isConsensusError(error, 'CST_NO_LEADER')) return
      }
    }
  }

  /** The last log index that this node had applied when `catchUp` succeeded; null until then. */
  get caughtUpIndex(): number | null {
    return this.#caughtUpIndex
  }

  stopping(): void {
    this.#stopping = true
  }

  get isStopping(): boolean {
    return this.#stopping
  }

  state(): ReadinessState {
    const { reason, yielding, staying } = this.#foreign
    return {
      status: this.#consensus.status(),
      isStopping: this.#stopping,
      hasCaughtUp: this.#caughtUpIndex !== null,
      hasCatalog: this.#catalog.synced,
      identityInUseAt: this.#mesh.identityInUseAt,
      refusal: this.#membership.refusal,
      foreign: reason === null ? null : { reason, yielding, staying },
    }
  }

  reasons(): readonly string[] {
    return [...obstacles(this.state()).values()]
  }

  /**
   * True once this node knows all that it can of the catalog and the external nodes. Until then, an unknown service may
   * exist.
   */
  get complete(): boolean {
    if (this.#complete || !this.#catalog.synced) return this.#complete
    this.#complete = this.#caughtUpIndex !== null || this.#now() - this.#startedAt >= ALONE_MS
    return this.#complete
  }

  /** Waits until `complete` is true, at most `ms` milliseconds. Answers whether it is. Ends with the signal. */
  async whenComplete(ms: number, signal: AbortSignal): Promise<boolean> {
    const until = this.#now() + ms
    while (!this.complete && this.#now() < until && !signal.aborted) await sleep(LOOK_MS)
    return this.complete
  }

  ready(): boolean {
    return this.reasons().length === 0
  }

  alive(): boolean {
    return this.#consensus.status().failure === null && this.#now() - this.#lastBeat < STALL_MS_MAX
  }

  /** True once this node has been ready. Its views are then worth serving, even without a leader. */
  synced(): boolean {
    this.#synced ||= this.ready()
    return this.#synced
  }
}
