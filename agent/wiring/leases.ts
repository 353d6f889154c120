import type { Logger } from 'pino'
import type { CallOptions, ConsensusClient, LeaseInfo } from '../../consensus/client.ts'
import { refused } from '../../consensus/errors.ts'
import { LeaseKeeper } from '../../consensus/leases/leases.ts'
import { NOTIFIER_LEASE } from '../../providers/notify/outbox/ledger.ts'
import { senders } from '../../providers/notify/peers.ts'
import { systemClock } from '../../runtime/clock.ts'
import {
  leaseRank,
  mayHoldLeases,
  type StandingCollaborators,
} from '../cluster/lease-eligibility/eligibility.ts'
import type { NodeSettings } from '../cluster/settings/node-settings.ts'
import type { Config } from '../config/types.ts'
import { addressLease, writesDns } from '../features/load-balancer/load-balancer.ts'
import { EntryPlacement } from '../features/load-balancer/placement.ts'
import { bestDnsWriters, mayWriteDns } from '../features/public-dns/eligibility.ts'

/** DNS can follow only when the leases have moved, so a node that writes it has shorter ones than the usual 3 s. */
const DNS_TTL_MS = 2000

/** The leases that always have a holder in the cluster. */
export interface ClusterLeases {
  readonly leases: LeaseKeeper
  /** As `LeaseKeeper.move`, but refuses a move that would be undone at once. */
  readonly moveLease: (name: string, to: string | null, options?: CallOptions) => Promise<LeaseInfo>
}

/** Builds the keeper of these leases, with the rules about who should hold each. It is not started. */
export function composeLeases(
  config: Config,
  collaborators: Pick<StandingCollaborators, 'membership'> & {
    readonly client: ConsensusClient
    readonly settings?: Pick<NodeSettings, 'onChange'>
    readonly log: Logger
  },
): ClusterLeases {
  const { membership, client, log } = collaborators
  const standing = { membership, status: () => client.status() }
  const entries = [...new Set(['lb_leader', ...config.lb.addresses.map(addressLease)])]
  const names = ['dns_writer', ...entries, ...(config.notify.receivers.length > 0 ? [NOTIFIER_LEASE] : [])]
  const entry = new EntryPlacement(
    { names: entries, minHoldMs: config.lb.minHoldMs },
    { ...standing, leases: () => leases.list(), now: systemClock.now },
  )
  collaborators.settings?.onChange(({ lb }) => entry.configure(lb))
  const among = (name: string) => {
    if (name === NOTIFIER_LEASE) return new Set(senders(membership).map(({ id }) => id))
    return name === 'dns_writer' ? bestDnsWriters(standing) : undefined
  }
  const mayHold = (name: string) =>
    name === 'dns_writer' ? mayWriteDns(standing) : mayHoldLeases(standing, among(name))
  const leases: LeaseKeeper = new LeaseKeeper(
    {
      node: config.node.name,
      names,
      ...(writesDns(config) ? { ttlMs: DNS_TTL_MS } : {}),
      rank: (name) => (entry.governs(name) ? entry.rank(name) : leaseRank(standing, among(name))),
      mayHold: (name) => (entry.governs(name) ? entry.rank(name) >= 0 : mayHold(name)),
      whyYield: (name, wasChosen) => (entry.governs(name) ? entry.whyYield(name, wasChosen) : null),
    },
    { client, clock: systemClock, log },
  )
  const whyNot = (name: string, node: string): string | null => {
    const member = membership.members().find((each) => each.name === node && each.status === 'alive')
    if (member === undefined) return `${node} is not alive`
    if (client.status().draining.includes(member.id)) return `${node} is drained`
    if (entry.governs(name)) return entry.whyNot(name, node)
    if (among(name)?.has(member.id) === false)
      return `${node} ${name === NOTIFIER_LEASE ? 'has no receivers' : 'can write fewer DNS zones than another node'}`
    const there = { ...standing, membership: { local: () => member, members: () => membership.members() } }
    return mayHoldLeases(there, among(name)) ? null : `${node} is cordoned`
  }
  const moveLease: ClusterLeases['moveLease'] = async (name, to, options) => {
    if (!names.includes(name))
      throw refused(`this node can move ${names.join(', ')}; to move ${name}, drain its holder`)
    await client.read('default', options)
    const holder = leases.list().find((lease) => lease.name === name)?.holder
    const isHeir = (member: { name: string }): boolean =>
      member.name !== holder && whyNot(name, member.name) === null
    const reason =
      to !== null ? whyNot(name, to) : membership.members().some(isHeir) ? null : 'no other node can hold it'
    if (reason !== null) throw refused(`${name} stays where it is: ${reason}`)
    return leases.move(name, to, options)
  }
  return { leases, moveLease }
}
