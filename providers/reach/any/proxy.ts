import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { Catalog, CatalogInstance } from '../../../discovery/catalog/types.ts'
import type { ProxyName, ProxyNames } from '../../../discovery/dns/proxy-names.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import type { KeptFile } from '../../../runtime/kept-file.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { addressFor, isIn } from '../addresses.ts'
import type { CopyDialer } from '../dialer.ts'
import type { ClientHandler, LocalListeners } from '../listeners.ts'
import type { ReachOptions } from '../options.ts'
import { AddressBook, type AddressRange } from './address-book.ts'
import type { Balancer, BalancerCollaborators } from './balancer.ts'
import { claims } from './claims.ts'
import { createAnyMetrics } from './metrics.ts'
import { type AnyName, AnyNames, nameId } from './names.ts'
import type { PartitionGuard } from './partition-guard.ts'
import type { RoutingContext } from './route.ts'
import { anyWishes, copiesOf, type ServiceCatalog } from './services.ts'

const balancerModule = onFirstUse<typeof import('./balancer.ts')>(import.meta, './balancer.ts')

/** What {@link AnyProxy} works with. */
export interface AnyCollaborators {
  readonly self: { readonly id: PeerId; readonly name: string }
  readonly zone: BalancerCollaborators['zone']
  readonly options: () => Pick<ReachOptions, 'range' | 'port' | 'tunnelsOnly'>
  readonly catalog: ServiceCatalog & Pick<Catalog, 'nodes' | 'onChange' | 'indexOf'>
  readonly membership: Pick<Membership, 'rttMs' | 'onChange'>
  /** Whether this node has heard of all copies since its start. */
  readonly isComplete: () => boolean
  readonly isBeyondNat: RoutingContext['isBeyondNat']
  readonly guard: Pick<PartitionGuard, 'look' | 'mayBeStale' | 'isJustLost'>
  readonly listeners: Pick<LocalListeners, 'set' | 'isListening'>
  readonly dialer: Pick<CopyDialer, 'dial'>
  /** Keeps the addresses over a restart. */
  readonly file: Pick<KeptFile, 'load' | 'save' | 'flush'>
  readonly clock: Timers
  readonly log: Logger
  readonly metrics?: Registry
}

/** The name under which these addresses use the listeners. */
const ANY_LISTENERS = 'any'
/** The verdicts of the guard follow time, not events. */
const LOOK_MS = 200

/**
 * One local address for each service that asks for it, and for each of its tags. `names.ts` gives the names their addresses,
 * `route.ts` says which copies a name may use, `picker.ts` chooses among them, and `connection.ts` tries until one takes the client.
 */
export class AnyProxy implements ProxyNames {
  readonly names: AnyNames
  readonly #with: AnyCollaborators
  readonly #forBalancers: BalancerCollaborators
  readonly #book: AddressBook
  /** By service in lower case. One outlives its names until its last connection ends. */
  readonly #balancers = new Map<string, { readonly balancer: Balancer; seen: readonly unknown[] }>()
  #subscriptions: readonly (() => void)[] = []
  #timer: Timer | null = null
  /** The index of the services from which the names were made; null if they are to be made anew. */
  #namedAt: number | null = null
  #isDue = false

  constructor(collaborators: AnyCollaborators) {
    const { clock, file, self, membership } = collaborators
    this.#with = collaborators
    this.#book = new AddressBook(clock, () => file.save(() => this.#book.render()))
    this.names = new AnyNames(this.#book, clock)
    const figures = () => [...this.#balancers.values()].map(({ balancer }) => balancer.figures)
    this.#forBalancers = {
      ...collaborators,
      metrics: createAnyMetrics(collaborators.metrics, figures),
      distanceMs: (host) => (host === self.id ? -Infinity : (membership.rttMs(self.id, host) ?? Infinity)),
    }
  }

  async start(): Promise<void> {
    const { catalog, membership, file } = this.#with
    await file.load(
      (text) => this.#book.load(text),
      'cannot read the addresses of services; they are chosen anew',
    )
    this.#subscriptions = [
      catalog.onChange({ kind: 'all' }, () => this.#updateSoon()),
      membership.onChange(() => this.#updateSoon()),
    ]
    this.#update()
  }

  /** Closes the listeners. Connections of names that are not exclusive go on until the agent ends them all. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe()
    this.#subscriptions = []
    this.#timer?.cancel()
    this.#with.listeners.set(ANY_LISTENERS, new Map())
    for (const { balancer } of this.#balancers.values()) balancer.stop()
    // The file has logged a failure, and a hash gives nearly every name its address again.
    await this.#with.file.flush().catch(() => undefined)
  }

  /** Applies the options that are in force. */
  reconfigure(): void {
    this.#namedAt = null
    this.#updateSoon()
  }

  find(service: string, tag: string): ProxyName | undefined {
    const name = this.names.all.get(nameId(service, tag))
    if (name === undefined) return undefined
    const { address, port, wish } = name
    const isOpen = address !== null && this.#with.listeners.isListening(ANY_LISTENERS, `${address}:${port}`)
    return { service: wish.service, at: isOpen ? { address, port } : null }
  }

  services(): readonly string[] {
    return [...this.names.all.values()].flatMap(({ tag, wish }) => (tag === '' ? wish.service : []))
  }

  /** The connections of a service, whose name is in lower case; undefined if it has no name here. */
  balancerOf(key: string): Balancer | undefined {
    return this.#balancers.get(key)?.balancer
  }

  /** Still in this turn of the event loop, so that no further byte reaches a copy that has lost its tag. */
  #updateSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    process.nextTick(() => {
      this.#isDue = false
      if (this.#subscriptions.length > 0) this.#update()
    })
  }

  #update(): void {
    const { catalog, clock } = this.#with
    const index = catalog.indexOf({ kind: 'services' })
    if (index !== this.#namedAt || this.names.hasExpired) this.#name()
    this.#namedAt = index
    this.#route()
    this.#timer?.cancel()
    this.#timer = this.#balancers.size === 0 ? null : clock.after(LOOK_MS, () => this.#update())
  }

  #name(): void {
    const { catalog, options, listeners } = this.#with
    const { range, port } = options()
    const addresses: AddressRange = {
      addressFor: (name, isTaken) => addressFor(name, range, 'any', isTaken),
      includes: (address) => isIn(range, address, 'any'),
    }
    this.names.update(anyWishes(catalog), addresses, port)
    const wanted = new Map<string, ClientHandler>()
    for (const name of this.names.all.values()) {
      const balancer = this.#balancerFor(name)
      if (name.address !== null)
        wanted.set(`${name.address}:${name.port}`, {
          service: name.wish.service,
          receive: (client) => balancer.accept(client, name.tag),
        })
    }
    listeners.set(ANY_LISTENERS, wanted)
  }

  #balancerFor({ key }: AnyName): Balancer {
    const blank = { copies: [], isNearest: false, context: this.#context(false) }
    const make = () => ({ balancer: new (balancerModule().Balancer)(blank, this.#forBalancers), seen: [] })
    return this.#balancers.getOrInsertComputed(key, make).balancer
  }

  #route(): void {
    const { catalog, guard, isComplete } = this.#with
    const named = new Map(this.names.all.values().map(({ key, wish }) => [key, wish]))
    for (const [key, { balancer }] of this.#balancers)
      if (!named.has(key) && balancer.isIdle) this.#balancers.delete(key)
    const all = [...this.#balancers].map(([key, entry]) => ({ key, entry, copies: copiesOf(catalog, key) }))
    const context = this.#context(all.length > 0 && isComplete())
    const watched = all.flatMap(({ copies }) => (context.isComplete && copies.some(claims) ? copies : []))
    guard.look(new Set(watched.flatMap((copy) => this.#otherHostOf(copy))))
    for (const { key, entry, copies } of all) {
      const verdicts = copies.flatMap(({ node: { record } }) => [
        context.isBeyondNat(record.id),
        guard.mayBeStale(record.id),
        guard.isJustLost(record.id),
      ])
      const seen = [context.isComplete, context.tunnelsOnly, ...copies, ...verdicts]
      // Most looks find nothing new, and a service may have thousands of connections to go through.
      if (seen.length === entry.seen.length && seen.every((each, at) => each === entry.seen[at])) continue
      entry.seen = seen
      entry.balancer.update({ copies, isNearest: named.get(key)?.isNearest ?? false, context })
    }
  }

  #context(isComplete: boolean): RoutingContext {
    const { self, guard, isBeyondNat, options } = this.#with
    return { node: self.name, isComplete, guard, isBeyondNat, tunnelsOnly: options().tunnelsOnly }
  }

  /** A declared node has no agent to ask. */
  #otherHostOf({ node: { record } }: CatalogInstance): readonly PeerId[] {
    return record.id === this.#with.self.id || record.declared !== undefined ? [] : [record.id]
  }
}
