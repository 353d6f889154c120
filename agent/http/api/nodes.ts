import { Type } from 'typebox'
import type { RaftPeer } from '../../../consensus/client.ts'
import type { NodeFacts } from '../../../discovery/catalog/types.ts'
import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import { byName } from '../../../runtime/text.ts'
import { knownNode } from '../base/known-node.ts'
import { nullable } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import { memberRole } from './raft-clients.ts'

const FactSchema = Type.Object({
  status: Type.String({ description: 'passing, warning or critical' }),
  addresses: Type.Array(Type.String()),
  output: Type.String({ description: 'How the node knows, or what is wrong' }),
  source: Type.Optional(Type.String({ description: 'Of a public address: setting, interface or echo' })),
  expires: Type.Optional(Type.String({ description: 'Of Tailscale: when its key expires' })),
})

/** Schema of /api/v1/nodes. */
export const NodesSchema = Type.Array(
  Type.Object({
    name: Type.String(),
    status: Type.String({ description: 'alive, suspect, failed, left, or unknown to the membership' }),
    address: Type.String(),
    role: Type.String({ description: 'leader, voter, learner, client or none' }),
    fedBy: Type.Optional(Type.String({ description: 'For a client: name of the node that feeds it' })),
    behindNat: Type.Optional(
      Type.Boolean({ description: 'True if only nodes in its own network can dial it' }),
    ),
    via: Type.Optional(
      Type.String({ description: 'Name of the node that relays the connection of this agent to it' }),
    ),
    cordoned: Type.Boolean({ description: 'An operator decided that it gets no new traffic and no vote' }),
    draining: Type.Boolean({ description: 'It gives up its leases as well' }),
    leases: Type.Array(Type.String({ description: 'Leases it holds' })),
    leavingProjects: Type.Optional(
      Type.Integer({ description: 'While it is drained: how many projects are still to move away' }),
    ),
    keptProjects: Type.Optional(
      Type.Array(Type.String(), {
        description:
          'While it is drained: the projects whose standby could not start them or whose switchover has failed, each with the reason',
      }),
    ),
    id: Type.String(),
    incarnation: Type.Integer(),
    rttMs: nullable(Type.Number()),
    meta: Type.Record(Type.String(), Type.String()),
    facts: Type.Optional(Type.Record(Type.String(), FactSchema)),
    http: Type.Optional(Type.String()),
    version: Type.Optional(Type.String()),
  }),
)

/** One row for each member, and one for each Raft peer or cordoned node that the membership does not know. */
export function nodesJson(context: HttpContext) {
  const { consensus, membership } = context
  const status = consensus.status()
  const peers = new Map(status.peers.map((peer) => [peer.id, peer]))
  const cordoned = new Set(status.cordoned)
  const draining = new Set(status.draining)
  const rows = membership.members().map((member) => ({
    name: member.name,
    status: member.status as string,
    address: member.address,
    ...memberRole(context, member, peerRole(peers.get(member.id))),
    ...wayOf(context, member),
    cordoned: cordoned.has(member.id),
    draining: draining.has(member.id),
    leases: leasesOf(context, member.name),
    ...(draining.has(member.id) && leavingOf(context, member)),
    id: member.id,
    incarnation: member.incarnation,
    rttMs: membership.rttMs(membership.local().id, member.id),
    meta: member.meta,
    ...factsOf(context, member),
    ...(member.meta.http === undefined ? {} : { http: member.meta.http }),
    ...(member.meta.version === undefined ? {} : { version: member.meta.version }),
  }))
  const known = new Set(rows.map(({ id }) => id))
  const strangers = [...new Set([...peers.keys(), ...cordoned])]
    .filter((id) => !known.has(id))
    .map((id) => knownNode(context, id) ?? { id, name: id, status: 'unknown', address: '' })
    .map(({ id, name, status, address }) => ({
      name,
      status,
      address,
      role: peerRole(peers.get(id)),
      cordoned: cordoned.has(id),
      draining: draining.has(id),
      leases: [],
      id,
      incarnation: 0,
      rttMs: null,
      meta: {},
    }))
  return [...rows, ...strangers].sort(byName)
}

function wayOf(
  { membership }: HttpContext,
  member: Member,
): { readonly behindNat?: true; readonly via?: string } {
  const via = membership.via(member.id)
  return {
    ...(isBehindNat(member) && { behindNat: true }),
    ...(via && { via: membership.get(via)?.name ?? via }),
  }
}

function leavingOf(
  { features }: HttpContext,
  { name }: Member,
): { readonly leavingProjects?: number; readonly keptProjects?: string[] } {
  const leavingProjects = features.views.leavingProjects?.(name).length ?? 0
  const keptProjects = [...(features.views.keptProjects?.(name) ?? [])]
  return { ...(leavingProjects > 0 && { leavingProjects }), ...(keptProjects.length > 0 && { keptProjects }) }
}

function factsOf({ catalog }: HttpContext, { id, name }: Member): { readonly facts?: NodeFacts } {
  const record = catalog.node(name)?.record
  // A member that is gone may share its name with the one that replaced it.
  return record?.id === id && record.facts !== undefined ? { facts: record.facts } : {}
}

/** What a node is in Raft: leader, voter, learner or none. */
export function peerRole(peer: RaftPeer | undefined): string {
  if (peer === undefined) return 'none'
  return peer.leader ? 'leader' : peer.voter ? 'voter' : 'learner'
}

/** Names of the leases that a node holds. */
export function leasesOf({ leases }: Pick<HttpContext, 'leases'>, name: string): string[] {
  return leases.list().flatMap((lease) => (lease.holder === name ? [lease.name] : []))
}
