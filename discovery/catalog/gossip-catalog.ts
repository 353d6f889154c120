import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import type { Membership } from '../membership/types.ts'
import type { Mesh } from '../mesh/types.ts'
import { digestNumber } from './digest.ts'
import { type LastResult, LocalRecord, type LocalRecordOptions } from './local-record.ts'
import { createCatalogMetrics } from './metrics.ts'
import { hostOf } from './node-view.ts'
import { runIndexes } from './run-indexes.ts'
import { readMeta } from './shapes.ts'
import { CatalogStore } from './store.ts'
import { CatalogSync, type CatalogSyncOptions } from './sync.ts'

interface GossipCatalogOptions extends CatalogSyncOptions, Pick<LocalRecordOptions, 'outputIntervalMs'> {
  /** Name of this node, the same as in the membership. */
  readonly name: string
  /** host:port of its mesh listener; the record carries the host part. */
  readonly address: string
  /** At most 64 pairs. */
  readonly meta: Readonly<Record<string, string>>
  /** Holds `services.json`. */
  readonly dataDir: string
}

interface GossipCatalogCollaborators {
  readonly mesh: Mesh
  /** `hasSeeds`: there are addresses to find others by, so a lone node may not know everything yet. */
  readonly membership: Membership & { readonly hasSeeds?: boolean }
  readonly log: Logger
  readonly metrics?: Registry
  /** The last result of a check in the previous run. Without it every check is critical until it has run. */
  readonly lastResult?: LastResult
  readonly now?: () => number
  /** Time of day, in ms. */
  readonly wall?: () => number
  readonly random?: () => number
}

/**
 * The catalog of one agent: its own record, the read model of all records, and their synchronization.
 *
 * Each node writes only its own record (`local-record.ts`). Every change gets the next version, and the node signs a stamp: the
 * version with a digest of the whole record (`stamp.ts`). It gossips the stamp with the change alone, the delta. The others
 * apply a delta only to the version it starts from; a node that missed one fetches the whole record from its owner
 * (`record-intake.ts`). Every few seconds a node compares a digest of all versions with a random peer, and each fetches what
 * is newer at the other (`sync.ts`). `store.ts` joins the records with who is alive, for all readers.
 */
export class GossipCatalog {
  /** This node's own record. Usable once started. */
  readonly local: LocalRecord
  /** The read model. */
  readonly store: CatalogStore
  readonly #options: GossipCatalogOptions
  readonly #membership: GossipCatalogCollaborators['membership']
  readonly #sync: CatalogSync
  readonly #now: () => number
  #stopFollowing: (() => void) | null = null
  /** Runs `start` and `stop` one after the other, in the order of the calls. */
  readonly #transitions = new SerialQueue()

  /** @throws CatalogError `CAT_INVALID` when the meta is out of bounds */
  constructor(options: GossipCatalogOptions, collaborators: GossipCatalogCollaborators) {
    const { mesh, membership, log } = collaborators
    this.#options = { ...options, meta: readMeta(options.meta, 'the meta of this node') }
    this.#membership = membership
    this.#now = collaborators.now ?? (() => performance.now())
    const { lastResult } = collaborators
    this.local = new LocalRecord(options, { log, ...(lastResult === undefined ? {} : { lastResult }) })
    const random = collaborators.random ?? Math.random
    const indexes = runIndexes((collaborators.wall ?? Date.now)(), random())
    this.store = new CatalogStore({ membership, log, indexes })
    const metrics = createCatalogMetrics(collaborators.metrics, {
      nodes: () => this.store.nodes().length,
      services: () => this.store.byService().size,
      digest: () => digestNumber(this.store.digest().digest),
    })
    this.#sync = new CatalogSync(options, {
      mesh,
      membership,
      local: this.local,
      store: this.store,
      log,
      metrics,
      now: this.#now,
      random,
    })
  }

  /**
   * Loads the registrations and begins to synchronize. Mesh and membership must be running.
   * @throws CatalogError `CAT_FILE_DAMAGED` or `CAT_FILE_FAILED`
   */
  start(): Promise<void> {
    return this.#transitions.run(async () => {
      if (this.#stopFollowing) return
      const { id, incarnation } = this.#membership.local()
      const { name, address, meta } = this.#options
      await this.local.open({ id, name, address: hostOf(address), meta, incarnation })
      this.#stopFollowing = this.local.onChange((record) => this.store.put(record, this.#now()))
      this.store.put(this.local.published(), this.#now())
      this.store.start()
      const lonely = this.#membership.members().every((member) => member.id === id)
      if (lonely && !this.#membership.hasSeeds) this.store.markSynced()
      this.#sync.start()
    })
  }

  /** Ends the synchronization and writes the registrations to disk. @throws CatalogError `CAT_FILE_FAILED` */
  stop(): Promise<void> {
    return this.#transitions.run(async () => {
      if (!this.#stopFollowing) return
      this.#sync.stop()
      this.local.close()
      this.store.stop()
      this.#stopFollowing()
      this.#stopFollowing = null
      await this.local.flush()
    })
  }
}
