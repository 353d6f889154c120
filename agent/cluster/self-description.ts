import { isDeepStrictEqual } from 'node:util'
import type { ConsensusStatus } from '../../consensus/client.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import { announcement, KEYS_META } from '../../discovery/keyring/announcement.ts'
import type { RingStore } from '../../discovery/keyring/ring-store.ts'
import type { MemberMeta, Membership } from '../../discovery/membership/types.ts'
import { receiversMeta } from '../../providers/notify/peers.ts'
import type { Config } from '../config/types.ts'
import type { Fitness } from '../features/load-balancer/placement.ts'
import { ACCESS_META, accessMeta } from '../security/access/announcement.ts'
import { VERSION } from '../version.ts'
import { announce } from './settings/announcement.ts'

/** What this agent tells the others about itself, as part of its membership. */
export class SelfDescription {
  /** Address of the HTTP interface: the setting, with the actual port in place of 0. */
  http: string
  /** Which log of its cluster it follows. A release that does not tell this cannot move to another engine. */
  era = 0
  #priority = 0
  #settings = ''
  /** Whether it enforces access control. */
  access: string
  /** How fit this node is as the entrance of the cluster; null if it does not check that. */
  fitness: Fitness | null = null
  /** The positions in `lb.address` of the addresses that it can take, one digit for each. */
  floats = ''
  readonly #bootstrapExpect: number
  readonly #ring: RingStore
  readonly #receivers: MemberMeta
  /** How many DNS zones this node could write; null without DNS settings. */
  dnsZones: number | null = null

  constructor(config: Config, { ring }: { readonly ring: RingStore }) {
    this.http = formatHostPort(config.http.listen)
    this.configure(config)
    this.#bootstrapExpect = config.cluster.bootstrapExpect
    this.#ring = ring
    this.#receivers = receiversMeta(config.notify.receivers)
    this.access = accessMeta(null, config.access.required)
  }

  /** Takes a new configuration. `announce` tells the others. */
  configure(config: Config): void {
    this.#priority = config.node.priority
    this.#settings = announce(config)
  }

  /** Everything that the agent tells, in the few bytes that gossip carries. */
  meta({ clusterId, feed }: Pick<ConsensusStatus, 'clusterId' | 'feed'>): MemberMeta {
    const keys = announcement(this.#ring.ring)
    return {
      version: VERSION,
      http: this.http,
      priority: String(this.#priority),
      settings: this.#settings,
      [ACCESS_META]: this.access,
      ...(this.fitness === null ? {} : { lb: this.fitness }),
      ...(this.floats === '' ? {} : { floats: this.floats }),
      // With how many nodes it founds the cluster; 0 = it only joins.
      expect: String(this.#bootstrapExpect),
      cluster: clusterId ?? '',
      era: String(this.era),
      // Only a client has this: the member that feeds it, or '' while it looks for one.
      ...(feed === undefined ? {} : { fed: feed.feeder ?? '' }),
      ...(this.dnsZones === null ? {} : { dns: String(this.dnsZones) }),
      ...this.#receivers,
      ...(keys === null ? {} : { [KEYS_META]: keys }),
    }
  }

  /** Tells the others if anything has changed. */
  announce(membership: Membership, status: Pick<ConsensusStatus, 'clusterId' | 'feed'>): void {
    const meta = this.meta(status)
    if (!isDeepStrictEqual(membership.local().meta, meta)) membership.setMeta(meta)
  }
}
