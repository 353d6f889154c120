import { ConsensusError, type ConsensusErrorCode, isConsensusError } from '../errors.ts'
import type { FeedMembers, FollowAnswer, FollowRequest } from '../feed/feed-messages.ts'
import type { LeaderReport } from '../members/server-health.ts'
import type { Position } from '../pair/rounds.ts'
import type { SnapshotMeta } from '../raft/types.ts'
import { CodecError, decodeRecord, encodeRecord, type Proposal } from '../state/codec.ts'
import type { Command, CommandResult, Session } from '../state/types.ts'
import type { Pledge } from '../storage/log-store.ts'
import { unpackWrites } from './packed-writes.ts'
import { type Transport, TransportError } from './transport.ts'

/** Requests between the nodes of a cluster, and from nodes that want to join one. */
export type RpcRequest =
  | { readonly op: 'propose'; readonly record: Proposal }
  /** Several proposals of one origin. Each succeeds or fails by itself. */
  | {
      readonly op: 'proposeAll'
      readonly origin: string
      readonly acknowledged: number
      readonly sequences: readonly number[]
      readonly commands: readonly Command[]
      readonly rulesIndexes?: readonly (number | null)[]
    }
  /** The same with sequences and commands as bytes (`packWrites`). `answerRpc` hands it on as `proposeAll`. */
  | {
      readonly op: 'proposePacked'
      readonly origin: string
      readonly acknowledged: number
      readonly packed: Uint8Array
      readonly rulesIndexes: readonly (number | null)[]
    }
  | { readonly op: 'readIndex'; readonly mayUseLease: boolean }
  /**
   * `unconfirmed`, `forMs`: see `RenewOptions`. `relay`: pass it on to the leader. `receipt`: the answer should have one.
   * `standing`: asks for `StandingRenewals`. An older node ignores all five.
   */
  | {
      readonly op: 'renew'
      readonly session: string
      readonly unconfirmed?: boolean
      readonly relay?: boolean
      readonly receipt?: boolean
      readonly standing?: boolean
      readonly forMs?: number
    }
  /** The holder needs only `leftMs` more of the renewal with this receipt. */
  | { readonly op: 'shorten'; readonly session: string; readonly receipt: string; readonly leftMs: number }
  /** Asks the leader for its report on the servers. */
  | { readonly op: 'report' }
  /** `to`: the new leader; null = the voter whose log is furthest. */
  | { readonly op: 'transfer'; readonly to: string | null }
  | { readonly op: 'remove'; readonly node: string }
  /** Make `node` a voter. */
  | { readonly op: 'add'; readonly node: string }
  /** Asks only for a sign of life. */
  | { readonly op: 'ping' }
  /** Asks the other node of a pair whether it has taken over. Nodes of all eras answer it. */
  | { readonly op: 'position' }
  /** The cluster of the receiver was recovered without it and continues as `clusterId`. */
  | { readonly op: 'superseded'; readonly clusterId: string }
  /**
   * `empty`: the node has no log; true unless it restarted as a member or a client. `fed`: it is a client with a feeder, so the
   * answer may list no members.
   */
  | { readonly op: 'join'; readonly empty: boolean; readonly fed?: boolean }
  | FollowRequest
  /** On etcd: a member tells the leader how far it has applied the log. */
  | { readonly op: 'attend'; readonly index: number; readonly readsBatches?: boolean }
  /** On etcd: the leader of `term` asks the receiver to take the next one. */
  | { readonly op: 'succeed'; readonly term: number }
  | { readonly op: 'pledge'; readonly pledge: Pledge }
  | { readonly op: 'release'; readonly attempt: string }
  | { readonly op: 'attempt'; readonly attempt: string }
  | { readonly op: 'found'; readonly clusterId: string }
  | {
      readonly op: 'snapshotProgress'
      readonly clusterId: string
      readonly term: number
      readonly meta: SnapshotMeta
    }
  | {
      readonly op: 'snapshot'
      readonly clusterId: string
      readonly term: number
      readonly meta: SnapshotMeta
      /** Counts from 0; part 0 starts over. */
      readonly part: number
      readonly records: readonly Uint8Array[]
      /** CRC-32 of the records of this part. */
      readonly crc: number
      /** CRC-32 of the records of all parts up to and including this one. */
      readonly wholeCrc: number
      readonly last: boolean
    }

/** How far a snapshot has arrived. */
export interface SnapshotProgress {
  /** Number of parts that the receiver has. */
  readonly parts: number
  /** CRC-32 of their records. */
  readonly crc: number
  /** It needs no more parts: its state is at least as new. */
  readonly done: boolean
}

/** The answer to each request. */
export interface RpcResponses {
  propose: CommandResult
  proposeAll: readonly (CommandResult | Pick<ConsensusError, 'code' | 'message'>)[]
  proposePacked: RpcResponses['proposeAll']
  readIndex: { readonly index: number }
  /** Null: the session was prolonged without a quorum. `standing`: the same, and the answers to heartbeats go on with it. */
  renew:
    | { readonly session: Session | null; readonly index: number; readonly receipt?: string }
    | 'standing'
    | null
  shorten: Record<string, never>
  report: { readonly report: LeaderReport }
  transfer: { readonly to: string }
  remove: Record<string, never>
  /**
   * `client`: null for a member. A node without a place in the configuration gets the members, each of which can feed
   * it.
   */
  join: { readonly clusterId: string; readonly client: FeedMembers | null }
  follow: FollowAnswer | number
  add: { readonly role: 'voter' | 'learner' }
  /** On etcd a node tells whether it can read several commands in one key. */
  ping: { readonly readsBatches?: boolean }
  position: Position
  attend: Record<string, never>
  succeed: Record<string, never>
  superseded: Record<string, never>
  pledge: { readonly accepted: boolean; readonly clusterId: string | null }
  release: Record<string, never>
  attempt: { readonly state: 'open' | 'given-up'; readonly clusterId: string | null }
  found: Record<string, never>
  snapshotProgress: SnapshotProgress
  snapshot: Record<string, never>
}

/** A refusal by the other node. `leader`: the leader as that node knows it, or ''. */
export class RpcRefusal extends ConsensusError {
  readonly leader: string

  constructor(code: ConsensusErrorCode, message: string, leader: string) {
    super(code, message, { retryable: true })
    this.name = 'RpcRefusal'
    this.leader = leader
  }
}

type Envelope<T> =
  | { readonly ok: true; readonly value: T }
  | {
      readonly ok: false
      readonly code: ConsensusErrorCode
      readonly message: string
      readonly leader: string
    }

/** Sends a request. @throws TransportError, RpcRefusal, CodecError */
export async function callRpc<R extends RpcRequest>(
  transport: Transport,
  to: string,
  request: R,
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<RpcResponses[R['op']]> {
  const answer = decodeRecord(await transport.request(to, encodeRecord(request), options)) as Envelope<
    RpcResponses[R['op']]
  >
  if (answer.ok) return answer.value
  throw new RpcRefusal(answer.code, answer.message, answer.leader)
}

/** Answers one request: runs `handle`, and encodes its result or its ConsensusError. */
export async function answerRpc(
  payload: Uint8Array,
  leader: () => string,
  handle: (request: RpcRequest) => Promise<RpcResponses[RpcRequest['op']]>,
): Promise<Uint8Array> {
  let envelope: Envelope<unknown>
  try {
    const request = decodeRecord(payload) as RpcRequest
    if (typeof request?.op !== 'string') throw new CodecError('request names no operation')
    envelope = { ok: true, value: await handle(unpacked(request)) }
  } catch (error) {
    if (!isConsensusError(error)) throw error
    envelope = { ok: false, code: error.code, message: error.message, leader: leader() }
  }
  return encodeRecord(envelope)
}

function unpacked(request: RpcRequest): RpcRequest {
  if (request.op !== 'proposePacked') return request
  const { origin, acknowledged, packed, rulesIndexes } = request
  const { sequences, commands } = unpackWrites(packed)
  return { op: 'proposeAll', origin, acknowledged, sequences, commands, rulesIndexes }
}

/** True if a failed call may have been carried out all the same. This is so unless it was refused or never sent. */
export function mayHaveHappened(error: unknown): boolean {
  if (error instanceof TransportError) return error.failure !== 'not-sent'
  return !isConsensusError(error) || error.code === 'CST_OUTCOME_UNKNOWN'
}
