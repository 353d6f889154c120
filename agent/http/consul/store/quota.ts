import type { Logger } from 'pino'
import type { Counter, Registry } from 'prom-client'
import {
  type CallOptions,
  type Command,
  type CommandResult,
  type ConsensusClient,
  growthAtWorst,
  growthBy,
  type StoreSize,
} from '../../../../consensus/client.ts'
import { MetricGroup } from '../../../../runtime/metrics.ts'
import { HttpError } from '../../base/errors.ts'

/** Sessions and locks may fill the store up to this share, so that a client that fills it stops no failover. */
const LOCKS_SHARE = 1.1
/** From this share on, the log warns. */
const WARN_SHARE = 0.8
/** Up to this share, every write counts as a new key while it is under way. */
const ROUGH_SHARE = 0.5
const WARN_AGAIN_MS = 600_000
const MEASURES = ['keys', 'bytes'] as const
const SETTINGS = { keys: 'kv.keys_max', bytes: 'kv.store_bytes_max' } as const

type Measure = (typeof MEASURES)[number]

interface QuotaCollaborators {
  readonly consensus: Pick<ConsensusClient, 'read' | 'propose'>
  readonly metrics: Registry
  readonly log: Logger
}

/**
 * Bounds the store, which every node holds in memory. The node that takes a write decides, from its copy and from the writes that
 * it has under way. The state machine cannot decide: members with other settings or of other releases must apply each entry alike.
 * So writes through several nodes at once can pass the bound by what is under way. The agents' own writes do not come here.
 */
export class StoreQuota {
  #max: StoreSize
  readonly #with: QuotaCollaborators
  readonly #underWay = { keys: 0, bytes: 0 }
  readonly #refused: Counter
  #warnedAt = Number.NEGATIVE_INFINITY

  constructor(max: StoreSize, collaborators: QuotaCollaborators) {
    this.#max = max
    this.#with = collaborators
    const kv = new MetricGroup(collaborators.metrics, 'constellation_kv_')
    this.#refused = kv.counter(
      'refused_writes_total',
      'Writes that this node refused because the store is full.',
    )
    const gauge = (name: string, help: string, figure: (size: StoreSize) => number) =>
      kv.readGauge(name, help, async () => figure((await collaborators.consensus.read('stale')).view.size))
    gauge('keys', 'Keys in the store, those of the agents included.', (size) => size.keys)
    gauge('bytes', 'Bytes of keys, values and sessions.', (size) => size.bytes)
    gauge(
      'usage_ratio',
      'Keys or bytes of the store as a share of their limit, whichever is larger; 1 is full.',
      (size) => Math.max(size.keys / this.#max.keys, size.bytes / this.#max.bytes),
    )
  }

  configure(max: StoreSize): void {
    this.#max = max
  }

  /**
   * Proposes the write of a client if the store has room for it. A write that adds nothing always has room.
   * @throws HttpError 507 (nothing written); ConsensusError as `ConsensusClient.propose`
   */
  async propose(command: Command, options: CallOptions): Promise<CommandResult> {
    const { view } = await this.#with.consensus.read('stale', options)
    const growth =
      this.#reserveRoughly(command, view.size) ?? (await this.#reserve(command, 'stale', options))
    try {
      return await this.#with.consensus.propose(command, options)
    } finally {
      this.#count(growth, -1)
    }
  }

  #count({ keys, bytes }: StoreSize, sign: 1 | -1): void {
    this.#underWay.keys += sign * keys
    this.#underWay.bytes += sign * bytes
  }

  /** Far from the bounds, looking up what the write replaces is not worth its time. Null near them. */
  #reserveRoughly(command: Command, size: StoreSize): StoreSize | null {
    const growth = growthAtWorst(command)
    if (size.keys + this.#underWay.keys + growth.keys > this.#max.keys * ROUGH_SHARE) return null
    if (size.bytes + this.#underWay.bytes + growth.bytes > this.#max.bytes * ROUGH_SHARE) return null
    this.#count(growth, 1)
    return growth
  }

  async #reserve(
    command: Command,
    consistency: 'stale' | 'default',
    options: CallOptions,
  ): Promise<StoreSize> {
    const { view } = await this.#with.consensus.read(consistency, options)
    const { size } = view
    const growth = growthBy(command, view)
    const beyond = (share: number): Measure | undefined =>
      MEASURES.find((m) => growth[m] > 0 && size[m] + this.#underWay[m] + growth[m] > this.#max[m] * share)
    const tight = beyond(WARN_SHARE)
    if (tight !== undefined) this.#warn(size, tight)
    const full = beyond(isAboutLocks(command) ? LOCKS_SHARE : 1)
    if (full === undefined) {
      this.#count(growth, 1)
      return growth
    }
    // The client may just have made room, and this copy does not show it yet.
    if (consistency === 'stale') return this.#reserve(command, 'default', options)
    this.#refused.inc()
    throw new HttpError(
      'HTTP_STORE_FULL',
      507,
      `The store has no room for this write: ${this.#advice(size, full)}`,
    )
  }

  #warn(size: StoreSize, measure: Measure): void {
    if (performance.now() - this.#warnedAt < WARN_AGAIN_MS) return
    this.#warnedAt = performance.now()
    this.#with.log.warn(`the store is filling up: ${this.#advice(size, measure)}`)
  }

  #advice(size: StoreSize, measure: Measure): string {
    const holds = `it holds ${size[measure]} of at most ${this.#max[measure]} ${measure}`
    return `${holds}; delete keys, or raise ${SETTINGS[measure]} with \`constellation settings set\``
  }
}

function isAboutLocks(command: Command): boolean {
  if (command.type === 'kv.txn')
    return command.operations.every(({ verb }) => verb !== 'set' && verb !== 'cas')
  return command.type !== 'kv.set'
}
