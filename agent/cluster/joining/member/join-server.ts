import type { Logger } from 'pino'
import { ConsensusError } from '../../../../consensus/errors.ts'
import { ringJson } from '../../../../discovery/keyring/ring-codec.ts'
import type { RingStore } from '../../../../discovery/keyring/ring-store.ts'
import { MembershipError } from '../../../../discovery/membership/errors.ts'
import { isBehindNat } from '../../../../discovery/membership/nat.ts'
import { type MeshProbeResult, probe } from '../../../../discovery/mesh/guests/probe.ts'
import { bytesOf, type GuestMessage, textOf, type Visit } from '../../../../discovery/mesh/guests/visit.ts'
import { CLUSTER_KEY_BYTES, Keyring } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { integer, name as nodeName, type ScalarKind } from '../../../config/values.ts'
import type { AccessControl } from '../../../security/access/access-control.ts'
import type { ClusterLevel } from '../../levels/cluster-level.ts'
import { LEVEL, releasesOf } from '../../levels/table.ts'
import { seenIn } from '../../settings/record.ts'
import { JoinError, refusal } from '../errors.ts'
import { answerCall } from '../exchange.ts'
import {
  DIAL_BACK_NAME,
  type Invitation,
  type JoinStatus,
  type OperatorResults,
  type Reply,
  type Terms,
  TTL_HOURS_MAX,
  USES_MAX,
  type Welcome,
} from '../messages.ts'
import {
  ADDRESSES_MAX,
  clusterTag,
  formatToken,
  isInvitationId,
  type JoinToken,
  proofKey,
  SECRET_BYTES,
  secretOf,
} from '../token.ts'
import { Invitations } from './invitations.ts'
import { claimName, type RosterHost, type RosterSources, removeHost, roster } from './roster.ts'

const JOIN_ADDRESSES_MAX = 5
const DIAL_BACK_STEP_MS = 4_000

interface JoinServerOptions {
  readonly node: string
  readonly clusterName: string
}

/** What the join server works with. */
export interface JoinServerCollaborators extends RosterSources {
  readonly ring: RingStore
  readonly levels: Pick<ClusterLevel, 'level'>
  readonly access: Pick<AccessControl, 'status'>
  /** As `formerClusterCalls`. */
  readonly formerCluster?: () => string | null
  readonly log: Logger
}

/** The side of a member: makes invitations for operators, and admits the newcomers that bring one. */
export class JoinServer {
  readonly #options: JoinServerOptions
  readonly #with: JoinServerCollaborators
  readonly #invitations: Invitations

  constructor(options: JoinServerOptions, collaborators: JoinServerCollaborators) {
    const { client, ring } = collaborators
    this.#options = options
    this.#with = collaborators
    this.#invitations = new Invitations(options, { client, keys: () => ring.keys(), now: Date.now })
  }

  /** Talks with a guest that claims to hold a cluster key. */
  operator(visit: Visit): Promise<void> {
    return answerCall(
      visit,
      () => this.#with.ring.keys(),
      (request) => this.#explained(this.#obey(request)),
    )
  }

  /** Talks with a guest that claims to hold an invitation. */
  newcomer(visit: Visit): Promise<void> {
    return answerCall(
      visit,
      async (id) => (await this.#invitations.secretsOf(id)).map(proofKey),
      (application, id) => this.#explained(this.#consider(visit, id, application)),
    )
  }

  async #obey(message: GuestMessage): Promise<OperatorResults[keyof OperatorResults]> {
    if (message.order === 'standing') return this.#status()
    if (message.order === 'list') return await this.#invitations.list()
    if (message.order === 'invite') return await this.#invite(message)
    if (message.order === 'adopt') return await this.#adopt(message)
    if (message.order !== 'revoke')
      throw refusal('the agent does not know this request: restart it after an upgrade')
    const revoked = await this.#invitations.revoke(textOf(message.id))
    this.#with.log.info({ invitation: revoked.id }, 'an invitation was revoked')
    return revoked
  }

  #status(): JoinStatus {
    const { clusterId, role, leader, appliedIndex } = this.#with.client.status()
    const cluster = clusterId === null ? null : clusterTag(clusterId)
    const isMember = cluster !== null && role !== 'none' && leader !== null && appliedIndex > 0
    const hosts = roster(this.#with).filter(({ isStray }) => !isStray).length
    const formerCluster = this.#with.formerCluster?.()
    return { cluster, isMember, hosts, ...(formerCluster && { formerCluster }) }
  }

  async #invite(
    message: GuestMessage,
    prepared?: Pick<JoinToken, 'id' | 'secret'>,
  ): Promise<OperatorResults['invite']> {
    const terms = termsOf(message)
    const [key] = this.#with.ring.keys()
    const { cluster } = this.#status()
    if (key === undefined || cluster === null)
      throw new JoinError('JON_LATER', 'this host belongs to no cluster yet')
    const invitation = await this.#invitations.create(terms, key, prepared)
    const { id, uses, expires } = invitation
    this.#with.log.info({ invitation: id, uses, expires }, 'an invitation was made')
    const addresses = addressesOf(roster(this.#with), ADDRESSES_MAX)
    const secret = prepared?.secret ?? secretOf(id, key)
    return { ...invitation, token: formatToken({ id, secret, cluster, addresses }) }
  }

  /** A prepared token stays in the user data of hosts, so a repeated `init` does not prolong it, nor bring it back once a host has joined. */
  async #adopt(message: GuestMessage): Promise<Invitation> {
    const prepared = { id: textOf(message.id), secret: bytesOf(message.secret) }
    if (!isInvitationId(prepared.id) || prepared.secret.length !== SECRET_BYTES)
      throw refusal('the agent cannot read this request: restart it after an upgrade')
    const known = (await this.#invitations.list()).find(({ id }) => id === prepared.id)
    if (known !== undefined) return known
    if (this.#status().hosts > 1)
      throw refusal(
        'only a cluster of one host takes a prepared invitation: run "constellation invite" for a new one',
      )
    return await this.#invite(message, prepared)
  }

  async #consider({ peer, ip }: Visit, id: string, application: GuestMessage): Promise<Reply> {
    const introduction = {
      member: this.#options.node,
      clusterName: this.#options.clusterName,
      clusterId: this.#with.client.status().clusterId,
      seenAs: ip,
    }
    if (application.step === 'identify') return { ...introduction, name: textOf(application.name) }
    const { invitation, charter } = await this.#invitations.check(id, peer)
    const { level } = this.#with.levels
    // A newcomer that tells no level may run 0.2.0. If it runs 0.1.0, the mesh keeps it out.
    if ((Number(application.level) || LEVEL.features) < level)
      throw refusal(
        `the records of this cluster need ${releasesOf(level)}: upgrade this host, and repeat this`,
      )
    const name = invitation.name ?? field('the name', nodeName(), application.name)
    const address = application.step === 'ask' ? null : textOf(application.address)
    const behindNat = application.behindNat === true
    const newcomer = { peer, name, address, behindNat, replace: application.replace === true }
    let replaced = claimName(newcomer, roster(this.#with), invitation.usedBy)
    const isOnEtcd = this.#with.client.status().etcd !== undefined
    const reply: Reply = {
      ...introduction,
      name,
      behindNat: isBehindNat(this.#with.membership.local()),
      ...(isOnEtcd ? { isOnEtcd } : {}),
      ...(charter.choices && { choices: charter.choices }),
    }
    if (address === null) return reply
    const tried: Reply = behindNat
      ? reply
      : { ...reply, dialBack: await dialBack(address, peer, application) }
    if (application.step !== 'redeem' || (!behindNat && tried.dialBack?.outcome !== 'ok')) return tried
    await this.#invitations.redeem(id, newcomer, ({ usedBy }) => {
      replaced = claimName(newcomer, roster(this.#with), usedBy)
    })
    for (const host of replaced) await removeHost(this.#with, host.id)
    this.#with.log.info({ invitation: id, peer, address }, `${name} has redeemed an invitation`)
    return { ...tried, welcome: await this.#welcome(name) }
  }

  async #welcome(newcomer: string): Promise<Welcome> {
    const { ring } = this.#with.ring
    if (ring === null) throw refusal('the member has no cluster key')
    const others = roster(this.#with).filter(({ name, isStray }) => name !== newcomer && !isStray)
    const { client } = this.#with
    const settings = seenIn((await client.read('stale')).view, client.status().clusterId)
    return {
      ring: ringJson(ring),
      settings,
      hasAccessControl: this.#with.access.status !== 'off',
      join: addressesOf(others, JOIN_ADDRESSES_MAX),
      hosts: others.length + 1,
    }
  }

  /** Says why the cluster cannot commit now, and which voters are silent. */
  async #explained<T>(work: Promise<T>): Promise<T> {
    try {
      return await work
    } catch (error) {
      if (!(error instanceof ConsensusError || error instanceof MembershipError)) throw error
      const silent = roster(this.#with).filter(({ isVoter, isAlive }) => isVoter && !isAlive)
      const who =
        silent.length === 0 ? '' : `; these voters are silent: ${silent.map(({ name }) => name).join(', ')}`
      throw new JoinError(
        'JON_LATER',
        `${this.#options.node} cannot commit to the replicated state (${error.message})${who}`,
      )
    }
  }
}

async function dialBack(address: string, peer: string, application: GuestMessage): Promise<MeshProbeResult> {
  const probeKey = bytesOf(application.probeKey)
  if (probeKey.length !== CLUSTER_KEY_BYTES)
    throw refusal('the member cannot read this request: run the same release on both hosts')
  return await probe(
    { address, peer, timeoutMs: DIAL_BACK_STEP_MS },
    { clusterName: DIAL_BACK_NAME, keys: new Keyring([probeKey]) },
  )
}

/** The address of a host behind NAT works in its own network only, so it is the last resort. */
function addressesOf(hosts: readonly RosterHost[], max: number): readonly string[] {
  const living = hosts.filter(({ isAlive, isStray }) => isAlive && !isStray)
  const dialable = living.filter(({ behindNat }) => !behindNat)
  return (dialable.length > 0 ? dialable : living).map(({ address }) => address).slice(0, max)
}

function termsOf(message: GuestMessage): Terms {
  const choices = Object.entries<unknown>(Object(message.choices)).filter(
    (choice): choice is [string, string | true] => choice[1] === true || typeof choice[1] === 'string',
  )
  return {
    uses: field('the number of uses', integer(1, USES_MAX), message.uses),
    ttlMs: field('the time to live', integer(1000, TTL_HOURS_MAX * 3_600_000), message.ttlMs),
    name: message.name === null ? null : field('the name', nodeName(), message.name),
    ...(choices.length > 0 && { choices: Object.fromEntries(choices) }),
  }
}

function field<T>(what: string, kind: ScalarKind<T>, value: unknown): T {
  try {
    return kind.fromText(typeof value === 'number' ? String(value) : textOf(value))
  } catch {
    throw refusal(`${what} must be ${kind.allowed}`)
  }
}
