import type { Logger } from 'pino'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import { pauseBy } from '../../runtime/wait.ts'
import type { PairStatus, SavedKeys } from '../client.ts'
import { type Engine, engineOf } from '../engines/era.ts'
import { isConsensusError, refused } from '../errors.ts'
import { isAbandoned } from '../members/cluster-id.ts'
import type { PeerDirectory, PeerInfo } from '../members/formation.ts'
import type { LogStore } from '../storage/log-store.ts'
import { callRpc, RpcRefusal } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import { abandonIn, takeOverIn, yieldIn } from './rewrite.ts'
import { INDEXES_PER_ROUND, judge, otherOf, type Position, roundOf } from './rounds.ts'

/** In ticks: the pause between two questions for each standing, the wait for an answer, and the silence that a takeover needs. */
const TICKS = { waiting: 2, returning: 2, unconfirmed: 10, current: 50, answer: 20, silence: 30 }

/** What a cluster of two needs from the agent. */
export interface PairHooks {
  /** How long this node waits at its start for word from the other node, before it leads without. */
  readonly waitMs: () => Promise<number>
  /** Called before each question, so that the transport has an address for the other node. */
  readonly locate?: (other: string) => void
  /** Durably saves the keys of a log that this node gives up. */
  readonly setAside: (keys: SavedKeys) => Promise<void>
}

interface PairCollaborators extends PairHooks {
  /** The engine that is open, or was last. */
  readonly engine: () => Engine
  /** Stops the engine, lets `change` open and rewrite its store, and starts another engine. */
  readonly rewrite: (sentence: string, change: (store: LogStore) => Promise<void>) => Promise<void>
  readonly show: (status: PairStatus | null) => void
  /** It reaches nodes of all eras. */
  readonly transport: Transport
  readonly directory: PeerDirectory
  readonly clock: Clock
  readonly log: Logger
}

/**
 * This node as one of exactly two (ADR 65). It takes over on an operator's order, and keeps asking the other node whether that one
 * has. No third node can make it give up its log. In a cluster of another size it does nothing.
 */
export class Pair {
  readonly #id: string
  readonly #tickMs: number
  readonly #with: PairCollaborators
  readonly #loop: Loop
  readonly #stopped = new AbortController()
  #standing: PairStatus['standing'] = 'waiting'
  #shown: PairStatus | null = null
  #waitUntil = Number.POSITIVE_INFINITY
  /** Counts the questions and answers of the other node. */
  #signsOfLife = 0

  constructor(
    options: { readonly nodeId: string; readonly tickMs: number },
    collaborators: PairCollaborators,
  ) {
    this.#id = options.nodeId
    this.#tickMs = options.tickMs
    this.#with = collaborators
    this.#loop = new Loop(
      { retryMs: TICKS.current * options.tickMs },
      {
        step: () => this.#step(),
        failed: (err) => collaborators.log.error({ err }, 'cannot follow the other host yet'),
      },
    )
  }

  /** False while the other node may have taken over, or is known to have. */
  get mayLead(): boolean {
    return this.#standing === 'current' || this.#standing === 'unconfirmed' || this.#other === null
  }

  get #other(): string | null {
    return otherOf(this.#id, this.#with.engine().nodes ?? [])
  }

  get #round(): number {
    return roundOf(this.#with.engine().identity?.era ?? 0)
  }

  /** Call it once the store is open. */
  open(): void {
    const { identity, state } = this.#with.engine()
    const isOutdated = state.appliedIndex < this.#round * INDEXES_PER_ROUND
    if (this.#other === null) this.#become('current')
    else this.#become(isOutdated || isAbandoned(identity?.clusterId ?? '') ? 'returning' : 'waiting')
  }

  /** Call it once the network delivers messages. */
  async start(): Promise<void> {
    if (this.#standing === 'waiting') {
      const waitMs = await this.#with.waitMs()
      this.#waitUntil = this.#with.clock.now() + waitMs
      this.#endWaitIfDue()
    }
    if (!this.#stopped.signal.aborted) this.#loop.start()
  }

  stop(): Promise<void> {
    this.#stopped.abort()
    return this.#loop.stop()
  }

  /** Ends the wait for the other node as if its time had run out. */
  stopWaiting(): void {
    this.#waitUntil = Number.NEGATIVE_INFINITY
    this.#endWaitIfDue()
  }

  /** Call it when the members may have changed. */
  review(): void {
    const other = this.#other
    if (other === (this.#shown?.other ?? null)) return
    this.#show()
    this.#loop.wake()
  }

  /** `peer` has shown that it is in another era. */
  differs(peer: string): void {
    // A node that could not give way tries again after a pause, and not at every heartbeat.
    if (peer === this.#shown?.other && this.#standing !== 'returning') this.#loop.wake()
  }

  /** Answers the question of `peer`. */
  answer(peer: string): Position {
    if (peer === this.#other) this.#signsOfLife++
    return this.#position()
  }

  /**
   * Makes this node the only voter, unless it leads already on a state that is known to be current.
   * @param isDryRun only checks
   * @returns whether a takeover is or was needed
   * @throws ConsensusError `CST_REFUSED` with the reason, and errors of the store; nothing was changed then
   */
  async takeOver(isDryRun: boolean): Promise<boolean> {
    const { clock, engine, rewrite, log } = this.#with
    const other = this.checkedOther()
    const signs = this.#signsOfLife
    const end = clock.now() + TICKS.silence * this.#tickMs
    while (signs === this.#signsOfLife && clock.now() < end && !this.#stopped.signal.aborted) {
      await this.#ask(other, end - clock.now())
      await pauseBy(systemClock, this.#tickMs, this.#stopped.signal)
    }
    // Nothing is awaited from here to the rewrite, or the other node could be told in between that its state is current.
    if (signs !== this.#signsOfLife) throw refused(`${other} answers, so the cluster needs no takeover`)
    this.checkedOther()
    const { role, peers } = engine().client.status()
    const leadsAlone = role === 'leader' && peers.filter(({ voter }) => voter).length === 1
    const isNeeded = !leadsAlone || this.#standing !== 'current'
    if (isDryRun || !isNeeded) return isNeeded
    await rewrite('this node is taking the cluster over', (store) => takeOverIn(store, this.#round))
    log.warn({ peer: other, round: this.#round }, 'this node has taken the cluster over from the other host')
    this.#become('current')
    return true
  }

  /** The id of the node from which this one could take over. @throws ConsensusError `CST_REFUSED` if there is none */
  checkedOther(): string {
    const { identity, client } = this.#with.engine()
    if (identity === null) throw refused('this node belongs to no cluster')
    if (engineOf(identity.era ?? 0) === 'etcd')
      throw refused('this cluster keeps its log in etcd, and needs no majority of its hosts')
    if (client.status().supersededBy !== null || isAbandoned(identity.clusterId))
      throw refused('the cluster has gone on without this node')
    if (client.status().role === 'client')
      throw refused('this node is a client, and keeps no log to go on with')
    const other = this.#other
    if (other === null || this.#living().some(({ id }) => id !== other))
      throw refused('only a cluster of exactly two hosts can be taken over')
    return other
  }

  #living(): readonly PeerInfo[] {
    const own = this.#with.engine().identity?.clusterId
    return this.#with.directory.peers().filter(({ alive, clusterId }) => alive && clusterId === own)
  }

  #position(): Position {
    const { identity, nodes = [], client } = this.#with.engine()
    const round = this.#round
    const alike = this.#living().filter(({ era = 0 }) => roundOf(era) === round)
    return {
      id: this.#id,
      clusterId: identity?.clusterId ?? null,
      round,
      // Gossip may still show the round that a member had before it took over, but a client never takes over.
      nodes: [...new Set([...nodes, ...alike.filter(({ isClient }) => isClient).map(({ id }) => id)])],
      hasLeader: client.status().leader !== null,
    }
  }

  /** Null if the other node does not answer. */
  async #ask(other: string, timeoutMs: number): Promise<Position | null> {
    this.#with.locate?.(other)
    const call = { timeoutMs: Math.ceil(timeoutMs), signal: this.#stopped.signal }
    const position = await callRpc(this.#with.transport, other, { op: 'position' }, call).catch(
      // A release that refuses the question cannot have taken over.
      (error: unknown) => (error instanceof RpcRefusal ? this.#position() : null),
    )
    if (position === null) return null
    this.#signsOfLife++
    return { ...position, id: other }
  }

  async #step(): Promise<number> {
    const other = this.#other
    if (other === null && this.#standing !== 'returning') {
      this.#become('current')
      return Number.POSITIVE_INFINITY
    }
    const theirs = other === null ? null : await this.#ask(other, TICKS.answer * this.#tickMs)
    if (theirs !== null) await this.#heed(theirs)
    this.#endWaitIfDue()
    if (this.#standing === 'returning') await this.#catchUp()
    const isOver = isAbandoned(this.#with.engine().identity?.clusterId ?? '')
    return isOver ? Number.POSITIVE_INFINITY : TICKS[this.#standing] * this.#tickMs
  }

  async #heed(theirs: Position): Promise<void> {
    const { rewrite, setAside, log } = this.#with
    const verdict = judge(this.#position(), theirs)
    if (verdict === 'stay' && this.#standing !== 'returning') this.#become('current')
    if (verdict === 'stay' || verdict === 'unknown') return
    const sentence =
      verdict === 'yield'
        ? 'the other host has taken the cluster over, and this node is rejoining it'
        : 'the cluster has other members than this node knew at its takeover, and goes on without this node'
    log.warn({ peer: theirs.id, round: theirs.round }, sentence)
    this.#become('returning')
    await rewrite(sentence, (store) =>
      verdict === 'yield' ? yieldIn(store, theirs, setAside) : abandonIn(store, theirs.id),
    )
  }

  /** A living member of a later round proves a takeover, even if the node that took over is gone. */
  #endWaitIfDue(): void {
    if (this.#standing !== 'waiting' || this.#with.clock.now() < this.#waitUntil) return
    if (this.#living().every(({ era = 0 }) => roundOf(era) <= this.#round)) this.#become('unconfirmed')
  }

  async #catchUp(): Promise<void> {
    const { client } = this.#with.engine()
    if (client.status().leader === null) return
    try {
      await client.read('consistent', { signal: this.#stopped.signal })
      this.#become('current')
    } catch (error) {
      if (!isConsensusError(error)) throw error
    }
  }

  #become(standing: PairStatus['standing']): void {
    const wasHeldBack = !this.mayLead
    this.#standing = standing
    this.#show()
    if (wasHeldBack) this.#with.engine().leadIfAlone?.()
  }

  #show(): void {
    const other = this.#other
    const next = other === null ? null : { other, standing: this.#standing }
    if (next?.other === this.#shown?.other && next?.standing === this.#shown?.standing) return
    this.#shown = next
    this.#with.show(next)
  }
}
