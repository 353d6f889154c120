import { setTimeout as sleep } from 'node:timers/promises'
import { refused } from '../errors.ts'
import { ConsensusNode, type ConsensusNodeCollaborators, type ConsensusNodeOptions } from '../node.ts'
import { Pair, type PairHooks } from '../pair/pair.ts'
import { ERAS_PER_ROUND, roundOf } from '../pair/rounds.ts'
import { REPLICA_DEFAULTS } from '../replica/replica-options.ts'
import type { LogStore } from '../storage/log-store.ts'
import { beginEra, type Engine, engineOf, type Heritage, heritageOf } from './era.ts'
import { eraTransport } from './era-transport.ts'
import { LastingClient } from './lasting-client.ts'
import type { EngineName, EtcdSettings } from './types.ts'

/** The sealed engine runs on for this long, so that the writes under way learn their outcome. */
const DRAIN_MS = 300
const RETRY_MS = 1000
/** How long a node leaves it to the leader to open the log in etcd: this much, and a millisecond for so many bytes. */
const PATIENCE = { ms: 1000, bytesPerMs: 5000 }

interface EngineHostOptions extends ConsensusNodeOptions {
  /** The engine on which this node would found a cluster. Otherwise it goes by its store and by its peers. */
  readonly engine: EngineName
  readonly etcd: EtcdSettings
}

interface EngineHostCollaborators extends Omit<ConsensusNodeCollaborators, 'store'>, PairHooks {
  /** The store of this node, not open yet. */
  readonly newStore: () => LogStore
}

/**
 * Runs the engine that the cluster uses, and follows the cluster to the other one (ADR 10). A move is one entry, the seal.
 * Each node does the rest by itself when it applies the seal or hears of a later era, and again after a crash.
 */
export class EngineHost {
  readonly client: LastingClient
  readonly pair: Pair
  readonly #options: EngineHostOptions
  readonly #with: EngineHostCollaborators
  readonly #stopped = new AbortController()
  #engine: Engine
  /** The era for which the engine was made. */
  #madeFor = 0
  #provenEra = 0
  #isStarted = false
  #move: Promise<void> | null = null
  readonly #opened = Promise.withResolvers<void>()

  constructor(options: EngineHostOptions, collaborators: EngineHostCollaborators) {
    this.#options = options
    this.pair = new Pair(
      { nodeId: options.nodeId, tickMs: options.tickMs ?? REPLICA_DEFAULTS.tickMs },
      {
        ...collaborators,
        engine: () => this.client.engine,
        rewrite: (sentence, change) => this.#rewrite(sentence, change),
        show: (status) => this.client.showPair(status),
      },
    )
    const transport = eraTransport(collaborators.transport, () => this.era, {
      differs: (peer) => this.pair.differs(peer),
      position: async (asker) => {
        await this.#opened.promise
        // A takeover that is under way must be in the answer.
        if (this.#move !== null) await this.#move
        return this.pair.answer(asker)
      },
    })
    this.#with = { ...collaborators, transport, mayLead: () => this.pair.mayLead }
    this.#engine = new ConsensusNode(options, { ...this.#with, store: collaborators.newStore() })
    this.client = new LastingClient(this.#engine, collaborators)
    this.client.watch({ kind: 'sessions' }, () => {
      if (this.#engine.state.seal !== null) this.look()
    })
    this.client.onStatus(({ leader }) => {
      if (leader !== null || (engineOf(this.era) === 'etcd' && this.#engine.identity !== null))
        this.#provenEra = this.era
      // Later, or the remaining listeners would get this status after the newer one.
      void this.#opened.promise.then(() => this.pair.review())
    })
  }

  get era(): number {
    return this.#engine.identity?.era ?? this.#madeFor
  }

  /**
   * The era to tell the peers, who give up an older state for it. So its log must be safe without them: it is in etcd, or a
   * majority of its voters has elected a leader. The round is told at once, because nobody follows gossip to another round.
   */
  get provenEra(): number {
    const round = roundOf(this.era)
    return roundOf(this.#provenEra) === round ? this.#provenEra : round * ERAS_PER_ROUND
  }

  /** Opens and locks the store. @throws ConsensusError */
  async open(): Promise<void> {
    await this.#engine.open()
    const era = this.#engine.identity === null && this.#options.engine === 'etcd' ? 1 : this.era
    if (engineOf(era) === 'etcd') await this.#enter(era, null)
    this.pair.open()
    this.#opened.resolve()
  }

  /** Call after `open`, once the network delivers messages. @throws ConsensusError */
  async start(): Promise<void> {
    await this.#engine.start()
    this.#isStarted = true
    await this.pair.start()
    this.look()
  }

  handOver(): Promise<void> {
    return this.#engine.handOver()
  }

  async stop(): Promise<void> {
    this.#stopped.abort()
    await this.pair.stop()
    await this.#move
    await this.#engine.stop()
  }

  peerLost(peer: string): void {
    this.#engine.peerLost(peer)
  }

  /** Ends the log of `era` for good. `members`: who begins the next one. @throws ConsensusError as `propose` */
  async seal(era: number, members: readonly string[]): Promise<void> {
    if (era !== this.era) throw refused('the cluster has moved meanwhile')
    const { client } = this.#engine
    await client.propose({ type: 'log.seal', members, term: client.status().term })
  }

  /** Follows the cluster if it has moved. Call when a peer tells another era than `era`. */
  look(): void {
    if (!this.#isStarted || this.#move !== null || this.#stopped.signal.aborted) return
    const { state, identity } = this.#engine
    if ((state.seal === null || identity === null) && this.#eraOfPeers() === this.era) return
    // This may be called while an entry is applied.
    this.#move = Promise.resolve()
      .then(() => this.#follow())
      .then(
        () => {
          this.#move = null
          this.look()
        },
        (error: Error) => {
          if (!this.#stopped.signal.aborted) this.#with.onFatal(error)
        },
      )
  }

  /** A node that has a cluster never goes back to an earlier era, and leaves its round only through `Pair`. */
  #eraOfPeers(): number {
    const own = this.#engine.identity?.clusterId
    const eras = this.#with.directory
      .peers()
      .filter(({ alive, clusterId }) => (own === undefined ? alive && clusterId !== null : clusterId === own))
      .map(({ era = 0 }) => era)
      .filter((era) => own === undefined || roundOf(era) === roundOf(this.era))
    return Math.max(...eras, own === undefined && eras.length > 0 ? 0 : this.era)
  }

  async #follow(): Promise<void> {
    const { state, identity } = this.#engine
    const isSealed = state.seal !== null && identity !== null
    const era = isSealed ? Math.max(this.era + 1, this.#eraOfPeers()) : this.#eraOfPeers()
    if (era === this.era) return
    const sentence = `this node is moving to ${engineOf(era)}`
    this.#with.log.info({ era }, sentence)
    this.client.pause(sentence)
    const drained = sleep(identity === null ? 0 : DRAIN_MS)
    const heritage =
      isSealed && state.seal !== null && era === this.era + 1 ? await heritageOf(state, state.seal) : null
    const isToEtcd = engineOf(era) === 'etcd'
    if (isToEtcd && isSealed && heritage !== null) await this.#openInEtcd({ ...heritage, ...identity, era })
    await drained
    this.#stopped.signal.throwIfAborted()
    await this.#enter(era, isToEtcd ? null : heritage, identity?.clusterId)
    await this.#engine.start()
  }

  /** The sealed Raft runs and keeps its store until this has succeeded, so the state is never in memory alone. */
  async #openInEtcd(first: Heritage & { readonly clusterId: string; readonly era: number }): Promise<void> {
    const { ensureLog } = await import('../etcd/opening.ts')
    const { signal } = this.#stopped
    const waitMs = (PATIENCE.ms + first.state.size.bytes / PATIENCE.bytesPerMs) * (1 + this.#with.random())
    while (this.#eraOfPeers() < first.era) {
      try {
        const patienceMs = this.#engine.client.status().role === 'leader' ? 0 : waitMs
        return await ensureLog(this.#options.etcd, first, { patienceMs, signal })
      } catch (error) {
        signal.throwIfAborted()
        const sentence = `the move waits for etcd: ${(error as Error).message}`
        if (sentence !== this.client.status().moving) this.#with.log.warn(sentence)
        this.client.pause(sentence)
        await sleep(RETRY_MS, null, { signal })
      }
    }
  }

  /** Replaces the engine. `clusterId`: the cluster that has moved; without it the store stays as it is. */
  async #enter(wanted: number, heritage: Heritage | null, clusterId?: string): Promise<void> {
    const { newStore } = this.#with
    await this.#engine.stop()
    if (clusterId !== undefined) {
      const store = newStore()
      await store.open()
      await beginEra(store, { nodeId: this.#options.nodeId, clusterId, era: wanted }, heritage).finally(() =>
        store.close(),
      )
    }
    // A node without a cluster may have got one while its engine stopped.
    const era = clusterId === undefined && this.#engine.identity !== null ? this.era : wanted
    await this.#openEngine(era)
  }

  /** Replaces the Raft engine by one on the store as `change` leaves it, also if `change` fails. @throws what `change` throws */
  async #rewrite(sentence: string, change: (store: LogStore) => Promise<void>): Promise<void> {
    if (!this.#isStarted || this.#move !== null || this.#stopped.signal.aborted)
      throw refused('this node is starting, stopping or changing its log: try again')
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#move = promise
    this.client.pause(sentence)
    try {
      await this.#engine.stop()
      const store = this.#with.newStore()
      await change(store).finally(() => store.close())
    } finally {
      await this.#openEngine(this.era)
        .then(() => this.#engine.start())
        .catch(this.#with.onFatal)
      this.#move = null
      resolve()
      this.look()
    }
  }

  async #openEngine(era: number): Promise<void> {
    const Node = engineOf(era) === 'raft' ? ConsensusNode : (await import('../etcd/etcd-node.ts')).EtcdNode
    const options = { ...this.#options, era }
    this.#engine = new Node(options, { ...this.#with, store: this.#with.newStore() })
    this.#madeFor = era
    await this.#engine.open()
    this.client.switchTo(this.#engine)
  }
}
