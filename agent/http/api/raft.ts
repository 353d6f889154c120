import { Type } from 'typebox'
import { answering, raftProblem } from '../../findings/rules/raft.ts'
import { knownNode } from '../base/known-node.ts'
import { nullable } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import { nodeName } from './node-names.ts'
import { peerRole } from './nodes.ts'
import { ClientsSchema, FeedSchema, feedJson, followersJson } from './raft-clients.ts'

/** Schema of /api/v1/raft. */
export const RaftSchema = Type.Object({
  id: Type.String(),
  name: Type.String(),
  clusterId: nullable(Type.String()),
  role: Type.String(),
  term: Type.Integer(),
  leader: nullable(Type.String({ description: 'Node name' })),
  leaderId: nullable(Type.String()),
  commitIndex: Type.Integer(),
  appliedIndex: Type.Integer(),
  lastLogIndex: Type.Integer(),
  firstLogIndex: Type.Integer(),
  snapshotIndex: Type.Integer(),
  logEntries: Type.Integer(),
  logBytes: Type.Integer(),
  lastContactMs: nullable(Type.Number()),
  failure: nullable(Type.String()),
  diskFull: nullable(Type.String()),
  engine: Type.Optional(Type.String({ description: 'etcd, if the log is kept there' })),
  feed: Type.Optional(FeedSchema),
  followers: Type.Optional(ClientsSchema),
  supersededBy: nullable(Type.String({ description: 'The recovered cluster that replaced this one' })),
  pair: Type.Optional(
    Type.Object({
      other: Type.String({ description: 'Id of the only other node of the Raft group' }),
      standing: Type.String({ description: 'waiting, unconfirmed, returning or current' }),
    }),
  ),
  problem: nullable(Type.String({ description: 'What is wrong, in one line' })),
  joint: nullable(Type.Object({ incoming: Type.Array(Type.String()), outgoing: Type.Array(Type.String()) })),
  cordoned: Type.Array(Type.String({ description: 'Node name' })),
  draining: Type.Array(Type.String({ description: 'Node name' })),
  peers: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      address: Type.String(),
      role: Type.String({ description: 'leader, voter or learner' }),
      leader: Type.Boolean(),
      voter: Type.Boolean(),
      cordoned: Type.Boolean(),
      connected: Type.Boolean({ description: 'A connection from this node is open' }),
      matchIndex: nullable(Type.Integer()),
      lag: nullable(Type.Integer()),
      state: nullable(Type.String({ description: 'probe, replicate or snapshot' })),
      lastHeardMs: nullable(Type.Number()),
      flaps: nullable(Type.Integer()),
      flapping: nullable(Type.Boolean()),
    }),
  ),
})

/** The Raft group as this node knows it, with names in place of ids. */
export function raftJson(context: HttpContext) {
  const status = context.consensus.status()
  const { leader, peers, lastContactMs, joint, cordoned, draining, feed, followers, etcd, moving, ...rest } =
    status
  const nameOf = (id: string) => nodeName(context, id) ?? id
  return {
    ...rest,
    ...(etcd === undefined ? {} : { engine: 'etcd' }),
    ...feedJson(context, { feed }),
    ...followersJson(context, { followers }),
    name: context.config.node.name,
    leader: nodeName(context, leader),
    leaderId: leader,
    lastContactMs: Number.isFinite(lastContactMs) ? lastContactMs : null,
    problem: raftProblem(status, nameOf, answering(status, context.membership)),
    joint:
      joint === null ? null : { incoming: joint.incoming.map(nameOf), outgoing: joint.outgoing.map(nameOf) },
    cordoned: cordoned.map(nameOf),
    draining: draining.map(nameOf),
    peers: peers.map((peer) => ({
      ...peer,
      name: nameOf(peer.id),
      address: knownNode(context, peer.id)?.address ?? '',
      role: peerRole(peer),
    })),
  }
}
