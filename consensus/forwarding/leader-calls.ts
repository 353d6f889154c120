import type { Logger } from 'pino'
import { ConsensusError, isConsensusError, noLeader, outcomeUnknown } from '../errors.ts'
import { callRpc, mayHaveHappened, type RpcRequest, type RpcResponses } from '../transport/rpc.ts'
import { type Transport, TransportError } from '../transport/transport.ts'
import type { Deadline } from './deadline.ts'
import type { LocalReplica } from './local-copy.ts'

/** Pause between two attempts, so that a cluster without a leader is not asked in a tight loop. */
const RETRY_MS = 25

interface LeaderCallsCollaborators {
  readonly replica: Pick<LocalReplica, 'id' | 'leader' | 'ended' | 'onStatus'>
  readonly transport: Transport
  readonly log: Logger
}

/**
 * Finds the leader and sends it requests: decides how long to wait for one, when to give up a call and when to retry.
 */
export class LeaderCalls {
  readonly #replica: LeaderCallsCollaborators['replica']
  readonly #transport: Transport
  readonly #log: Logger

  constructor(collaborators: LeaderCallsCollaborators) {
    this.#replica = collaborators.replica
    this.#transport = collaborators.transport
    this.#log = collaborators.log
  }

  /** What `find` would answer without waiting; null if it would wait or fail. */
  known(deadline: Deadline): string | null {
    const { leader, ended } = this.#replica
    return leader !== '' && ended === null && deadline.leftMs > 0 ? leader : null
  }

  /**
   * Waits for a leader and answers its id. `uncertain`: an earlier attempt may have written, so a failure is
   * `CST_OUTCOME_UNKNOWN`. `reason`: why no leader may be found, if known.
   * @throws ConsensusError
   */
  find(deadline: Deadline, uncertain: boolean, reason: ConsensusError | null = null): Promise<string> {
    const late = () => (uncertain ? outcomeUnknown(reason) : (reason ?? noLeader()))
    const { leader, ended } = this.#replica
    if (ended !== null) return Promise.reject(uncertain ? outcomeUnknown(ended) : ended)
    if (deadline.leftMs <= 0) return Promise.reject(late())
    if (leader !== '') return Promise.resolve(leader)
    let stop = () => {}
    const found = new Promise<string>((resolve, reject) => {
      stop = this.#replica.onStatus(() => {
        const { leader, ended } = this.#replica
        if (ended !== null) reject(uncertain ? outcomeUnknown(ended) : ended)
        else if (leader !== '') resolve(leader)
      })
    })
    return deadline.race(found, late).finally(() => stop())
  }

  /**
   * Sends a request to the leader. Gives up as soon as that node no longer leads: it may hang, and the next leader can
   * answer.
   */
  async call<R extends RpcRequest>(
    leader: string,
    request: R,
    deadline: Deadline,
  ): Promise<RpcResponses[R['op']]> {
    if (this.#replica.leader !== leader) throw new TransportError('not-sent', `${leader} leads no more`)
    const timeoutMs = Math.max(1, deadline.leftMs)
    const giveUp = new AbortController()
    const stop = this.#replica.onStatus(() => {
      if (this.#replica.leader !== leader)
        giveUp.abort(new TransportError('unknown', `${leader} leads no more`))
    })
    // `AbortSignal.any` would do this at a far higher cost.
    const { signal } = deadline
    const abort = () => giveUp.abort(signal?.reason)
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    try {
      return await callRpc(this.#transport, leader, request, { timeoutMs, signal: giveUp.signal })
    } finally {
      signal?.removeEventListener('abort', abort)
      stop()
    }
  }

  /**
   * Sends an order to the leader, or carries it out with `here` if this node leads. It is not repeated once it may have
   * been carried out.
   * @throws ConsensusError
   */
  async order<R extends RpcRequest>(
    request: R,
    deadline: Deadline,
    here: () => Promise<RpcResponses[R['op']]>,
  ): Promise<RpcResponses[R['op']]> {
    for (;;) {
      const leader = await this.find(deadline, false)
      try {
        if (leader === this.#replica.id) return await deadline.race(here(), outcomeUnknown)
        const { signal } = deadline
        const options = {
          timeoutMs: Math.max(1, deadline.leftMs),
          ...(signal === undefined ? {} : { signal }),
        }
        return await callRpc(this.#transport, leader, request, options)
      } catch (error) {
        if (mayHaveHappened(error)) throw outcomeUnknown(error)
        if (isConsensusError(error) && error.code !== 'CST_NOT_LEADER') throw error
        await this.pause(deadline, error)
      }
    }
  }

  /** Waits a little before the next attempt; `error` says why the last one failed. */
  async pause(deadline: Deadline, error: unknown): Promise<void> {
    this.#log.debug({ err: error }, 'a request to the leader failed; trying again')
    const wait = Math.min(RETRY_MS, deadline.leftMs)
    await new Promise((resolve) => setTimeout(resolve, wait))
  }

  /** Waits until this node sees `id` lead. @throws ConsensusError `CST_OUTCOME_UNKNOWN` when the time is over */
  awaitLeadershipOf(id: string, deadline: Deadline): Promise<void> {
    if (this.#replica.leader === id) return Promise.resolve()
    let stop = () => {}
    const done = new Promise<void>((resolve) => {
      stop = this.#replica.onStatus(() => {
        if (this.#replica.leader === id) resolve()
      })
    })
    const late = () =>
      new ConsensusError('CST_OUTCOME_UNKNOWN', `${id} was told to take over and does not lead yet`)
    return deadline.race(done, late).finally(() => stop())
  }
}
