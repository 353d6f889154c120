import type { Duplex } from 'node:stream'
import type { Logger } from 'pino'
import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { Buckets } from '../../../runtime/buckets.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { resetStream } from '../../../runtime/reset.ts'
import type { CopyDialer } from '../dialer.ts'
import type { ProtocolTraits } from './attempt.ts'
import { isExclusive } from './claims.ts'
import { ProxiedConnection } from './connection.ts'
import type { AnyMetrics, ServiceFigures } from './metrics.ts'
import { type CopyCandidate, CopyLoad } from './picker.ts'
import { type NameRoute, type RoutingContext, routeOf } from './route.ts'
import { copyKey } from './services.ts'

/** What a {@link Balancer} works with. */
export interface BalancerCollaborators {
  readonly dialer: Pick<CopyDialer, 'dial'>
  /** The round trip to a host in milliseconds: -Infinity for this one, Infinity if unknown. */
  distanceMs(host: PeerId): number
  /** `node.meta.zone` of this node. */
  readonly zone: string | undefined
  readonly clock: Timers
  readonly metrics: AnyMetrics
  readonly log: Logger
}

/** The state of a service and of this node, from which the routes follow. */
export interface BalancerInput {
  readonly copies: readonly CatalogInstance[]
  readonly isNearest: boolean
  readonly context: RoutingContext
}

/** While a service has no copy, its clients may take this many of the agent's connections. */
export const WAITING_MAX = 256
/** Enough for the connections that are under way when a copy dies. */
export const RETRIES = { perSecond: 50, burst: 256 } as const

/** The connections of one service on this node, under all of its names. */
export class Balancer {
  readonly #with: BalancerCollaborators
  /** With their tags. */
  readonly #connections = new Map<ProxiedConnection, string>()
  readonly #loads = new Map<string, CopyLoad>()
  readonly #routes = new Map<string, NameRoute>()
  readonly #traits: ProtocolTraits = { answers: false, greets: false }
  readonly #retries = new Buckets(RETRIES)
  readonly #changes = new Listeners()
  #input: BalancerInput
  #waiting = 0

  constructor(input: BalancerInput, collaborators: BalancerCollaborators) {
    this.#input = input
    this.#with = collaborators
  }

  get figures(): ServiceFigures {
    const openBreakers = [...this.#loads.values()].filter(({ breaker }) => breaker.state !== 'closed').length
    return { open: this.#connections.size - this.#waiting, waiting: this.#waiting, openBreakers }
  }

  get isIdle(): boolean {
    return this.#connections.size === 0
  }

  /** Applies a new state of the service: ends the connections that are no longer allowed, and wakes the waiting clients. */
  update(input: BalancerInput): void {
    this.#input = input
    this.#routes.clear()
    const present = new Set(input.copies.map(copyKey))
    for (const key of this.#loads.keys()) if (!present.has(key)) this.#loads.delete(key)
    for (const [connection, tag] of this.#connections) {
      if (connection.copy === null || this.route(tag).keeps(connection.copy)) continue
      if (connection.isJoined) this.#with.metrics.cut.inc()
      connection.leaveCopy()
    }
    this.#changes.notify()
  }

  route(tag: string): NameRoute {
    const { copies, context } = this.#input
    return this.#routes.getOrInsertComputed(tag, () => routeOf(copies, tag, context))
  }

  /** What this node has seen of a copy; undefined if it has never considered it. */
  loadOf(copy: CatalogInstance): CopyLoad | undefined {
    return this.#loads.get(copyKey(copy))
  }

  /** The number of connections of each tag. */
  connectionsOf(tag: string): number {
    return this.#connections.values().reduce((sum, each) => sum + Number(each === tag), 0)
  }

  /** Takes the connection of a client to the name with this tag. */
  accept(client: Duplex, tag: string): void {
    const { metrics, log } = this.#with
    if (this.#waiting >= WAITING_MAX && !this.#candidates(tag).some(({ load }) => load.breaker.admits)) {
      metrics.connections.inc({ result: 'busy' })
      resetStream(client)
      return
    }
    const connection = new ProxiedConnection(client, {
      ...this.#with,
      candidates: () => this.#candidates(tag),
      changes: this.#changes,
      retries: this.#retries,
      traits: this.#traits,
      onRetry: () => metrics.retries.inc(),
      onTrip: ({ copy: { node, service }, load }) => {
        metrics.trips.inc()
        log.debug(
          { service: service.name, node: node.record.name, why: load.breaker.why },
          'a copy has tripped its breaker',
        )
      },
    })
    this.#connections.set(connection, tag)
    this.#waiting++
    const closed = new Promise((resolve) => client.once('close', resolve))
    void connection.open().then(async (result) => {
      this.#waiting--
      metrics.connections.inc({ result })
      if (result === 'ok') await closed
      this.#connections.delete(connection)
    })
  }

  /** Resets the connections that need a watch: those without a copy, and those of a primary. */
  stop(): void {
    for (const [connection, tag] of this.#connections)
      if (!connection.isJoined || isExclusive(tag)) connection.reset()
  }

  #candidates(tag: string): readonly CopyCandidate[] {
    const { clock, distanceMs, zone } = this.#with
    return this.route(tag).copies.map((copy) => ({
      copy,
      load: this.#loads.getOrInsertComputed(copyKey(copy), () => new CopyLoad(clock)),
      distanceMs: this.#input.isNearest ? distanceMs(copy.node.record.id) : 0,
      isInZone: Boolean(zone) && copy.node.record.meta.zone === zone,
    }))
  }
}
