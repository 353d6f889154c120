/*
 * The rules of a takeover in a cluster of two (ADR 65). Each takeover begins a new log, which has a number: its round. The two
 * nodes cannot ask each other at that time, so every round has its own indexes and belongs to one of them. Everything here is pure.
 */
import { allNodes, initialConfiguration, isVoter } from '../raft/configuration.ts'
import type { Configuration, SnapshotMeta } from '../raft/types.ts'

/** A node that is left alone would have to write a thousand entries a second for three years to reach the next round. */
export const INDEXES_PER_ROUND = 100_000_000_000
/** Older releases ignore an era of more than four digits, so they never give up their log for a takeover. */
export const ERAS_PER_ROUND = 100_000
/** The API accepts indexes of up to fifteen digits. */
export const ROUND_MAX = 9_999

/** What a node tells the other node of its pair. */
export interface Position {
  readonly id: string
  readonly clusterId: string | null
  readonly round: number
  /** The ids of all members that it knows, clients included. */
  readonly nodes: readonly string[]
  readonly hasLeader: boolean
}

/** The first snapshot of the log that a node has in a round. */
export interface Beginning extends SnapshotMeta {
  readonly round: number
}

/** The round to which an era belongs. It is 0 until the first takeover. */
export function roundOf(era: number): number {
  return Math.floor(era / ERAS_PER_ROUND)
}

/** The other node, if `nodes` are `self` and exactly one more. */
export function otherOf(self: string, nodes: readonly string[]): string | null {
  return nodes.length === 2 && nodes.includes(self) ? (nodes.find((id) => id !== self) ?? null) : null
}

/** Odd rounds belong to the node with the smaller id, so two nodes that take over from each other never tie. */
function nextRound(after: number, taker: string, other: string): number {
  const parity = taker < other ? 1 : 0
  return (after + 1) % 2 === parity ? after + 1 : after + 2
}

function ledBy(voter: string, learner: string): Configuration {
  return { ...initialConfiguration([voter]), learners: [learner] }
}

/** The log with which `self` takes over. `end` describes the end of its present log. Null unless that log has two members. */
export function takenOver(self: string, end: Beginning): Beginning | null {
  const other = otherOf(self, allNodes(end.configuration))
  if (other === null) return null
  // `raft recover` starts again with round 0, but keeps the indexes.
  const known = Math.max(end.round, Math.floor(end.index / INDEXES_PER_ROUND))
  // The only voter needs no takeover to lead. It is asked for one to overrule a takeover that it may have missed.
  const after = isVoter(end.configuration, other) ? known : nextRound(known, other, self)
  const round = nextRound(after, self, other)
  return { round, index: round * INDEXES_PER_ROUND, term: end.term + 1, configuration: ledBy(self, other) }
}

/**
 * The log with which `self` follows the node that took over. It keeps its state at `index` until the leader's snapshot arrives, so
 * the cluster is not lost if the leader dies before that. Its own terms mean nothing in the new round, and would depose the leader.
 */
export function yielded(self: string, index: number, to: Pick<Position, 'id' | 'round'>): Beginning {
  return { round: to.round, index, term: 1, configuration: ledBy(to.id, self) }
}

/**
 * What a node must do when the other node of its pair has told its position.
 * - `stay`: its own log counts.
 * - `yield`: the other node has taken over.
 * - `abandon`: it took over from a node that has removed it or has more members by now. That cluster goes on.
 * - `unknown`: the answer does not decide the matter.
 */
export function judge(own: Position, theirs: Position): 'stay' | 'yield' | 'abandon' | 'unknown' {
  if (theirs.clusterId !== own.clusterId) return 'unknown'
  if (theirs.round === own.round) return 'stay'
  if (otherOf(own.id, own.nodes) !== theirs.id) return 'unknown'
  if (theirs.round > own.round) return 'yield'
  // Without a leader, its list of members may only be out of date.
  return theirs.hasLeader && otherOf(theirs.id, theirs.nodes) !== own.id ? 'abandon' : 'stay'
}
