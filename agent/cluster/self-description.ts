import { isDeepStrictEqual } from 'node:util'
import type { ConsensusStatus } from '../../consensus/client.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import { announcement, KEYS_META } from '../../discovery/keyring/announcement.ts'
import type { RingStore } from '../../discovery/keyring/ring-store.ts'
import { NAT_META } from '../../discovery/membership/nat.ts'
import type { MemberMeta, Membership } from '../../discovery/membership/types.ts'
import { META_BYTES_MAX } from '../../discovery/membership/wire.ts'
import type { Config } from '../config/types.ts'
import { ACCESS_META, accessMeta } from '../security/access/announcement.ts'
import { VERSION } from '../version.ts'
import { LEVEL, levelMeta } from './levels/table.ts'
import { LISTENS_META, listensMeta } from './listeners.ts'
import { announce } from './settings/announcement.ts'

type Status = Pick<ConsensusStatus, 'clusterId' | 'feed'> & Partial<Pick<ConsensusStatus, 'diskFull'>>

/** The member meta that a node has while it cannot write its log. */
export const DISK_FULL_META = 'full'

/** What this agent tells the others about itself, as part of its membership. */
export class SelfDescription {
  /** Address of the HTTP interface: the setting, with the actual port in place of 0. */
  http: string
  /** Which log of its cluster it follows. A release that does not tell this cannot move to another engine. */
  era = 0
  /** The level that every member of its cluster must understand. */
  clusterLevel: number = LEVEL.first
  #priority = 0
  #settings = ''
  /** Whether it enforces access control. */
  access: string
  readonly #bootstrapExpect: number
  readonly #behindNat: boolean
  readonly #ring: RingStore
  /** What only some nodes tell, such as the fields of features. */
  readonly #added = new Map<string, string>()
  #status: Status = { clusterId: null }

  readonly #optional = new Set([DISK_FULL_META])
  readonly #lists = new Set<string>()

  constructor(config: Config, { ring }: { readonly ring: RingStore }) {
    this.http = formatHostPort(config.http.listen)
    this.configure(config)
    const listens = listensMeta(config)
    if (listens !== null) this.#added.set(LISTENS_META, listens)
    this.#bootstrapExpect = config.cluster.bootstrapExpect
    this.#behindNat = config.mesh.behindNat
    this.#ring = ring
    this.access = accessMeta(null, config.access.required)
  }

  /** Takes a new configuration. `announce` tells the others. */
  configure(config: Config): void {
    this.#priority = config.node.priority
    this.#settings = announce(config)
  }

  /** Everything that the agent tells, in the few bytes that gossip carries. */
  meta({ clusterId, feed, diskFull }: Status): MemberMeta {
    const keys = announcement(this.#ring.ring)
    const all: Record<string, string> = {
      version: VERSION,
      ...levelMeta(this.clusterLevel),
      http: this.http,
      priority: String(this.#priority),
      settings: this.#settings,
      [ACCESS_META]: this.access,
      // With how many nodes it founds the cluster; 0 = it only joins.
      expect: String(this.#bootstrapExpect),
      cluster: clusterId ?? '',
      era: String(this.era),
      // Only a client has this: the member that feeds it, or '' while it looks for one.
      ...(feed === undefined ? {} : { fed: feed.feeder ?? '' }),
      ...(this.#behindNat ? NAT_META : {}),
      ...(diskFull ? { [DISK_FULL_META]: '' } : {}),
      ...Object.fromEntries(this.#added),
      ...(keys === null ? {} : { [KEYS_META]: keys }),
    }
    const fits = (): boolean => Buffer.byteLength(JSON.stringify(all)) <= META_BYTES_MAX
    for (const name of this.#lists) {
      const entries = all[name]?.split(',') ?? []
      while (!fits() && entries.pop() !== undefined) all[name] = entries.join()
      if (entries.length === 0) delete all[name]
    }
    if (fits()) return all
    return Object.fromEntries(Object.entries(all).filter(([name]) => !this.#optional.has(name)))
  }

  /** Sets fields of a feature, or removes them with null, and tells the others. */
  set(
    membership: Membership,
    fields: Readonly<Record<string, string | null>>,
    optional: boolean | 'list' = false,
  ): void {
    const changed = Object.entries(fields).filter(
      ([name, value]) => value !== (this.#added.get(name) ?? null),
    )
    for (const [name, value] of changed) {
      if (optional === 'list') this.#lists.add(name)
      else if (optional) this.#optional.add(name)
      if (value === null) this.#added.delete(name)
      else this.#added.set(name, value)
    }
    if (changed.length > 0) membership.setMeta(this.meta(this.#status))
  }

  /** Tells the others if anything has changed. */
  announce(membership: Membership, status: Status): void {
    this.#status = status
    const meta = this.meta(status)
    if (!isDeepStrictEqual(membership.local().meta, meta)) membership.setMeta(meta)
  }
}
