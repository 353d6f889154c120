import type { RingJson } from '../../../discovery/keyring/ring-codec.ts'
import type { MeshProbeResult } from '../../../discovery/mesh/guests/probe.ts'
import type { SetupChoices } from '../../contract/setup.ts'
import type { SeenRecord } from '../settings/record.ts'

/** The purpose of a guest that proves the secret of an invitation. */
export const NEWCOMER = 'newcomer'
/** The purpose of a guest that proves a cluster key. */
export const OPERATOR = 'operator'
/** Stands for the name of the cluster while a newcomer is dialled back. */
export const DIAL_BACK_NAME = 'newcomer'
/** Most hosts that one invitation admits. */
export const USES_MAX = 100
/** Longest life of an invitation. */
export const TTL_HOURS_MAX = 720

/** The file in the data directory that keeps the identity of a newcomer until it belongs to the cluster with this tag. */
export function pendingIdentityFile(clusterTag: string): string {
  return `joining-${clusterTag}.key`
}

/** The limits of an invitation. */
export interface Terms {
  readonly uses: number
  readonly ttlMs: number
  /** The name that the newcomer gets; null if it chooses. */
  readonly name: string | null
  /** The set-up flags of the inviting host, which `join` proposes to a person. Earlier releases leave them out. */
  readonly choices?: SetupChoices
}

/** One host that has redeemed an invitation. */
export interface Use {
  readonly peer: string
  readonly name: string
  /** ISO 8601. */
  readonly at: string
}

/** An invitation as operators see it. It holds no secret. */
export interface Invitation extends Pick<Terms, 'uses' | 'name'> {
  readonly id: string
  readonly state: 'open' | 'used' | 'revoked'
  /** Name of the node that made it. */
  readonly by: string
  /** ISO 8601, by the clock of that node. */
  readonly expires: string
  readonly usedBy: readonly Use[]
}

/** The status of an agent in its cluster. */
export interface JoinStatus {
  /** The tag of its cluster; null before it has one. */
  readonly cluster: string | null
  /** It has a place in a cluster and knows the leader. */
  readonly isMember: boolean
  readonly hosts: number
  /** Says who dials it, if it may be the second cluster of a reinstalled host. */
  readonly formerCluster?: string
}

/** What an operator asks of the agent of this host. */
export type OperatorRequest =
  | { readonly order: 'standing' | 'list' }
  | ({ readonly order: 'invite' } & Terms)
  /** For a prepared token; `secret` is in base64. */
  | ({ readonly order: 'adopt'; readonly id: string; readonly secret: string } & Terms)
  | { readonly order: 'revoke'; readonly id: string }

/** The answer to each request. */
export interface OperatorResults {
  readonly standing: JoinStatus
  readonly list: readonly Invitation[]
  readonly invite: Invitation & { readonly token: string }
  readonly adopt: Invitation
  readonly revoke: Invitation
}

/** What a newcomer asks. Each step repeats the checks of those before it, so a member remembers nothing between them. */
export interface Application {
  /** `identify` checks nothing, `ask` checks invitation and name, `try` also dials back, `redeem` also counts the use. */
  readonly step: 'identify' | 'ask' | 'try' | 'redeem'
  readonly name: string
  /** Whether it takes the place of a dead node of its name. */
  readonly replace: boolean
  /** Where it listens, and the key for the probe there in base64. `ask` has neither. */
  readonly address?: string
  readonly probeKey?: string
  /** It cannot be dialled, so the member does not try. */
  readonly behindNat?: boolean
  /** What its release understands. Releases before 0.3.0 leave it out. */
  readonly level?: number
}

/** What a member answers to a newcomer whose invitation and name are good. */
export interface Reply {
  /** The cluster keeps its replicated state in etcd, for which the host needs settings of its own. */
  readonly isOnEtcd?: boolean
  /** Name of the member. */
  readonly member: string
  /** The name of the newcomer, which the invitation may have set. */
  readonly name: string
  /** The IP address that the newcomer came from. */
  readonly seenAs: string
  readonly clusterName: string
  /** Earlier releases leave it out. */
  readonly clusterId?: string | null
  /** Whether the member is behind NAT itself. Releases that admit no host behind NAT leave it out. */
  readonly behindNat?: boolean
  /** As in the `Terms` of the invitation. */
  readonly choices?: SetupChoices
  readonly dialBack?: MeshProbeResult
  /** Set once the use is counted. */
  readonly welcome?: Welcome
}

/** What a newcomer needs to become a member. */
export interface Welcome {
  readonly ring: RingJson
  /** Some settings of the cluster are read only at the start of an agent. */
  readonly settings: SeenRecord | null
  readonly hasAccessControl: boolean
  /** host:port of members, the voters first. */
  readonly join: readonly string[]
  /** How many hosts the cluster has with it. */
  readonly hosts: number
}
