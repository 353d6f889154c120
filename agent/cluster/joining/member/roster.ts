import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsensusClient } from '../../../../consensus/client.ts'
import { isConsensusError } from '../../../../consensus/errors.ts'
import { isBehindNat } from '../../../../discovery/membership/nat.ts'
import type { Membership } from '../../../../discovery/membership/types.ts'
import type { PeerNames } from '../../peer-names/peer-names.ts'
import { refusal } from '../errors.ts'
import type { Use } from '../messages.ts'

const REMOVAL = { attempts: 40, pauseMs: 500 }

/** A node that belongs to the cluster. */
export interface RosterHost {
  readonly id: string
  readonly name: string
  readonly address: string
  readonly isAlive: boolean
  readonly isVoter: boolean
  readonly behindNat: boolean
  /** It gossips with this cluster, but has the log of another. */
  readonly isStray: boolean
}

/** Who knows of nodes. */
export interface RosterSources {
  readonly client: ConsensusClient
  readonly membership: Membership
  readonly peerNames: Pick<PeerNames, 'get'>
}

/** The members, and the nodes of the Raft group that the membership has forgotten. This node comes first, then the voters. */
export function roster({ client, membership, peerNames }: RosterSources): readonly RosterHost[] {
  const { peers } = client.status()
  const voters = peers.filter(({ voter }) => voter)
  const members = membership.members().filter(({ status }) => status !== 'left')
  const ids = new Set([membership.local(), ...voters, ...peers, ...members].map(({ id }) => id))
  return [...ids].map((id) => hostOf({ client, membership, peerNames }, id))
}

/** What is known of the node with this id. */
export function hostOf({ client, membership, peerNames }: RosterSources, id: string): RosterHost {
  const { name = id, address = '', status } = membership.get(id) ?? peerNames.get(id) ?? {}
  const { peers, clusterId } = client.status()
  const peer = peers.find((each) => each.id === id)
  const isStray = peer === undefined && !['', clusterId].includes(membership.get(id)?.meta.cluster ?? '')
  const behindNat = isBehindNat(membership.get(id))
  return { id, name, address, behindNat, isAlive: isLiving(status), isVoter: peer?.voter === true, isStray }
}

function isLiving(status: string | undefined): boolean {
  return status === 'alive' || status === 'suspect'
}

/** Takes a dead node out of the Raft group and the members. @throws ConsensusError, MembershipError */
export async function removeHost({ client, membership }: RosterSources, id: string): Promise<void> {
  // The leader takes some seconds longer than the membership to give a node up.
  for (let attempt = 1; client.status().peers.some((peer) => peer.id === id); attempt++) {
    try {
      await client.removePeer(id)
      break
    } catch (error) {
      if (attempt === REMOVAL.attempts || !isConsensusError(error, 'CST_REFUSED')) throw error
      await sleep(REMOVAL.pauseMs, undefined, { ref: false })
    }
  }
  // An agent that was killed a moment ago still counts as alive.
  for (let attempt = 1; attempt < REMOVAL.attempts && isLiving(membership.get(id)?.status); attempt++)
    await sleep(REMOVAL.pauseMs, undefined, { ref: false })
  if (membership.get(id) !== undefined) membership.forceLeave(id, { prune: true })
}

/**
 * Checks that a newcomer may have its name, and returns the dead nodes that it replaces. `invited` may not have started yet.
 * A node of another cluster counts as dead if it has the newcomer's `address`, since the dial back proves that it listens there
 * no more. The address is null in the first step, which changes nothing.
 * @throws JoinError that proposes a free name, or says whose copy the newcomer is
 */
export function claimName(
  newcomer: {
    readonly peer: string
    readonly name: string
    readonly replace: boolean
    readonly address: string | null
    /** It is not dialled back, and its address may be that of a host in another network too. */
    readonly behindNat?: boolean
  },
  hosts: readonly RosterHost[],
  invited: readonly Use[],
): readonly RosterHost[] {
  const original = hosts.find(({ id, isAlive }) => id === newcomer.peer && isAlive)
  if (original !== undefined && original.name !== newcomer.name)
    throw refusal(
      `this host has the identity of the living node ${original.name}. If it is a copy of that one, move its data_dir away and repeat this`,
    )
  const others = hosts.filter(({ id }) => id !== newcomer.peer)
  const expected = invited.filter(({ peer }) => peer !== newcomer.peer)
  // DNS ignores case.
  const taken = new Set([...others, ...expected].map(({ name }) => name.toLowerCase()))
  const wanted = newcomer.name.toLowerCase()
  if (!taken.has(wanted)) return []
  const holders = others.filter(({ name }) => name.toLowerCase() === wanted)
  const givesWay = ({ isStray, address }: RosterHost): boolean =>
    isStray && newcomer.behindNat !== true && [null, address].includes(newcomer.address)
  const living = holders.find((host) => host.isAlive && !givesWay(host))
  if (living === undefined && newcomer.replace) return holders
  const stem = wanted.replace(/\d+$/, '').slice(0, 56)
  let number = 2
  while (taken.has(`${stem}${number}`)) number++
  const rename = `give this host another name with --node ${stem}${number}`
  const holder = `the name ${newcomer.name} belongs to`
  if (living !== undefined) {
    const stop = living.isStray ? 'stop its agent and repeat this, or ' : ''
    throw refusal(`${holder} the living node at ${living.address}: ${stop}${rename}`)
  }
  const stray = holders.find(({ isStray }) => isStray)
  if (stray !== undefined)
    throw refusal(
      `${holder} a node of another cluster at ${stray.address}. If that is this host, repeat this with --replace; else ${rename}`,
    )
  const who =
    holders[0] === undefined
      ? 'another host that used this invitation'
      : `a node at ${holders[0].address} that does not answer`
  throw refusal(`${holder} ${who}. If that one is gone for good, repeat this with --replace; else ${rename}`)
}
