import type { Connection, Libp2p, MessageStream } from '@libp2p/interface'
import type { Logger } from 'pino'
import { Backoff } from '../../../runtime/backoff.ts'
import { asError } from '../../../runtime/errors.ts'
import type { Listeners } from '../../../runtime/listeners.ts'
import { multiaddrToAddress, parseAddress, relayOf } from '../address.ts'
import { MeshError } from '../errors.ts'
import type { MeshMetrics } from '../metrics.ts'
import type { Refusals } from '../refusals.ts'
import type { PeerEvent, PeerId } from '../types.ts'
import type { DialDeadlineOptions } from './dial-deadline.ts'
import { Dialer } from './dialer.ts'
import { PendingConnections } from './pending-connections.ts'

interface ConnectionsOptions extends DialDeadlineOptions {
  readonly self: PeerId
  readonly connectionsMax: number
  readonly onDemandMax: number
}

/** What is different if this node or a peer is behind NAT. */
interface Nat {
  /** Connects in place of a plain dial; undefined if a plain dial will do. */
  connect(peer: PeerId): Promise<Connection> | undefined
  /** Whether this node needs the connection so that others can find it. */
  needs(peer: PeerId): boolean
}

interface PendingDial {
  readonly promise: Promise<Connection>
  readonly resolve: (connection: Connection) => void
}

const BACKOFF = { firstMs: 250, maxMs: 5_000 }
/** A connection that both ends agreed to close is used again if it is still open after this long. */
const RETIRED_MS = 5_000

/**
 * Knows the open connections and the addresses of peers. Dials a peer when a message needs it, one dial at a time per peer.
 *
 * There can be two connections to one peer: when both ends dial at the same moment, or when a peer dials again before its old
 * connection was found dead. Both ends must agree on the one to keep (`DuplicateConnections`). If each closed one on its
 * own, none might be left.
 */
export class Connections {
  readonly #options: ConnectionsOptions
  readonly #dialer: Dialer
  readonly #nat: Nat | undefined
  readonly #metrics: MeshMetrics
  readonly #log: Logger
  readonly #now: () => number
  readonly #open = new Map<PeerId, Connection[]>()
  readonly #addresses = new Map<PeerId, string>()
  /** The calls of `dial` that are under way, by address. */
  readonly #attempts = new Map<string, Promise<Connection>>()
  readonly #directDials = new Map<PeerId, Promise<Connection>>()
  readonly #backoffs = new Map<PeerId, Backoff>()
  readonly #dialing = new Map<PeerId, PendingDial>()
  readonly #listeners: Listeners<[PeerEvent]>
  readonly #usedAt = new Map<PeerId, number>()
  /** Connections that both ends have agreed to close, by id, and until when that holds. */
  readonly #retired = new Map<string, number>()
  /** Ids of connections that both ends have agreed not to use while they have another one. */
  readonly #surplus = new Set<string>()
  readonly #openedAt = new WeakMap<Connection, number>()
  readonly #pending = new PendingConnections()
  #kept: ReadonlySet<PeerId> | null = null
  readonly #stopped = new AbortController()

  constructor(
    options: ConnectionsOptions,
    collaborators: {
      readonly host: Pick<Libp2p, 'dial'>
      readonly refusals: Refusals
      readonly metrics: MeshMetrics
      readonly log: Logger
      readonly now: () => number
      readonly listeners: Listeners<[PeerEvent]>
      readonly nat?: Nat
    },
  ) {
    this.#options = options
    this.#metrics = collaborators.metrics
    this.#log = collaborators.log
    this.#now = collaborators.now
    this.#listeners = collaborators.listeners
    this.#nat = collaborators.nat
    const { host } = collaborators
    this.#dialer = new Dialer(options, {
      ...collaborators,
      host: { dial: (peer, settings) => this.#pending.attempt(() => host.dial(peer, settings)) },
      stopped: this.#stopped.signal,
    })
  }

  /** Peers with an open connection. */
  connected(): readonly PeerId[] {
    return [...this.#open.keys()]
  }

  /** Every open connection, several to one peer included. */
  all(): readonly Connection[] {
    return [...this.#open.values()].flat()
  }

  /** The connection to open streams on: the oldest that is not surplus. One end alone cannot tell which one is better. */
  current(peer: PeerId): Connection | undefined {
    const usable = this.#usable(peer)
    return usable.find((connection) => !this.#surplus.has(connection.id)) ?? usable.at(-1)
  }

  /** The open connections to this peer that no other member relays. */
  direct(peer: PeerId): readonly Connection[] {
    return (this.#open.get(peer) ?? []).filter(({ status, direct }) => status === 'open' && direct)
  }

  /** Whether one of the open connections to this peer is relayed, even if it is not in use. */
  isRelayed(peer: PeerId): boolean {
    return (this.#open.get(peer) ?? []).some(({ status, direct }) => status === 'open' && !direct)
  }

  /** The member that relays the connection in use; null if that is direct, or if there is none. */
  via(peer: PeerId): PeerId | null {
    const connection = this.current(peer)
    return connection === undefined ? null : relayOf(connection.remoteAddr)
  }

  // ---- several with one peer -----------------------------------------------------------------------------------

  /** The connections to this peer that are not surplus, the direct and then the newest first. Of several, the ends have to agree on one. */
  unsettled(peer: PeerId): readonly Connection[] {
    return this.#usable(peer)
      .filter((connection) => !this.#surplus.has(connection.id))
      .toReversed()
      .sort((a, b) => Number(b.direct) - Number(a.direct))
  }

  /** The connections to this peer that are not used because there is another one. */
  surplus(peer: PeerId): readonly Connection[] {
    return this.#usable(peer).filter((connection) => this.isSurplus(connection))
  }

  /** The other open connections to the same peer, including those that both ends have agreed to close. */
  others(connection: Connection): readonly Connection[] {
    const open = this.#open.get(connection.remotePeer.toString()) ?? []
    return open.filter(({ id, status }) => id !== connection.id && status === 'open')
  }

  /** Whether this connection is not used because there is another one. */
  isSurplus(connection: Connection): boolean {
    return (
      this.#surplus.has(connection.id) && this.current(connection.remotePeer.toString())?.id !== connection.id
    )
  }

  /** Milliseconds since this connection was opened. */
  ageMs(connection: Connection): number {
    return this.#now() - (this.#openedAt.get(connection) ?? this.#now())
  }

  /** Both ends have agreed to use this connection and none of the others. */
  settle(kept: Connection, others: readonly Connection[]): void {
    this.#surplus.delete(kept.id)
    for (const { id } of this.#open.get(kept.remotePeer.toString()) ?? []) {
      // Only those the ends spoke about: one may have closed meanwhile, and another may have opened.
      if (id !== kept.id && others.some((other) => other.id === id)) this.#surplus.add(id)
    }
    this.#measure()
  }

  #usable(peer: PeerId): Connection[] {
    const open = this.#open.get(peer) ?? []
    return open.filter((connection) => connection.status === 'open' && !this.#isRetired(connection))
  }

  // ---- which ones are kept -------------------------------------------------------------------------------------

  /** Keeps connections to these peers; null: to all. */
  keep(peers: readonly PeerId[] | null): void {
    this.#kept = peers === null ? null : new Set(peers)
    this.#measure()
  }

  isKept(peer: PeerId): boolean {
    return this.#kept === null || this.#kept.has(peer) || this.#nat?.needs(peer) === true
  }

  /** How many connections are made on demand, that is, not kept. */
  get onDemand(): number {
    if (this.#kept === null) return 0
    let count = 0
    for (const [peer, connections] of this.#open) if (!this.isKept(peer)) count += connections.length
    return count
  }

  /** Notes that a message went to or came from this peer. */
  used(peer: PeerId): void {
    if (this.#open.has(peer)) this.#usedAt.set(peer, this.#now())
  }

  /** When this peer connected, or the last message went to or came from it. */
  usedAt(peer: PeerId): number {
    return this.#usedAt.get(peer) ?? this.#now()
  }

  /** Opens no more streams on the connections to this peer, and takes their end for agreed. Returns them. */
  retire(peer: PeerId): readonly Connection[] {
    const connections = this.#open.get(peer) ?? []
    for (const connection of connections) this.#retired.set(connection.id, this.#now() + RETIRED_MS)
    return connections
  }

  /** Closes connections; resolves when they are closed. */
  async close(connections: readonly Connection[]): Promise<void> {
    await Promise.all(connections.map((connection) => closeSoon(connection)))
  }

  #isRetired(connection: Connection): boolean {
    const until = this.#retired.get(connection.id)
    return until !== undefined && until > this.#now()
  }

  /** Whether there is room for one more connection, to this peer if it is known. */
  #hasPlace(peer?: PeerId): boolean {
    const { connectionsMax, onDemandMax } = this.#options
    const coming = this.#pending.size
    if (this.all().length + coming >= connectionsMax + onDemandMax) return false
    return peer === undefined || this.isKept(peer) || this.onDemand + coming < onDemandMax
  }

  /** Promises a place to an inbound connection that has proved its membership; `raw` carries it. False if there is no room. */
  admit(peer: PeerId, raw: MessageStream): boolean {
    if (!this.#hasPlace(peer)) return false
    this.#pending.promise(peer, raw)
    raw.addEventListener('close', () => this.#pending.ended(peer, raw), { once: true })
    return true
  }

  /** Whether a message for this peer can be sent: it is connected, being dialled, or may be dialled now. */
  reachable(peer: PeerId): boolean {
    if (this.current(peer) !== undefined || this.#dialing.has(peer)) return true
    return this.#addresses.has(peer) && this.#backoff(peer).waitMs(this.#now()) === 0
  }

  setAddress(peer: PeerId, address: string): void {
    if (peer === this.#options.self || this.#addresses.get(peer) === address) return
    this.#addresses.set(peer, address)
    this.#backoffs.delete(peer)
  }

  /** Forgets the address of a peer and closes its connections; resolves when they are closed. */
  async forget(peer: PeerId): Promise<void> {
    this.#addresses.delete(peer)
    this.#backoffs.delete(peer)
    await Promise.all([...(this.#open.get(peer) ?? [])].map((connection) => closeSoon(connection)))
  }

  /** Refuses further dials and closes everything. */
  async stop(): Promise<void> {
    this.#stopped.abort(new MeshError('MSH_STOPPED', 'the mesh is stopped'))
    await Promise.all(this.all().map((connection) => closeSoon(connection)))
  }

  /** libp2p has opened a connection, so its peer has proved its membership. */
  opened(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    if (connection.direction === 'inbound') this.#pending.arrived(peer)
    if (connection.status !== 'open') return
    this.#openedAt.set(connection, this.#now())
    const before = this.#open.get(peer)
    this.#open.set(peer, [...(before ?? []), connection])
    this.#backoffs.delete(peer)
    this.#usedAt.set(peer, this.#now())
    this.#dialing.get(peer)?.resolve(connection)
    this.#measure()
    if (before === undefined) {
      const address = multiaddrToAddress(connection.remoteAddr)
      this.#emit({ type: 'connected', peer, address })
    }
  }

  /** libp2p has lost a connection. */
  closed(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    const before = this.#open.get(peer)
    if (before === undefined) return
    const left = before.filter((other) => other.id !== connection.id)
    if (left.length === before.length) return
    const parted = this.#isRetired(connection)
    this.#retired.delete(connection.id)
    this.#surplus.delete(connection.id)
    // If only surplus connections are left, they are needed after all.
    if (left.every(({ id }) => this.#surplus.has(id))) for (const { id } of left) this.#surplus.delete(id)
    if (left.length > 0) this.#open.set(peer, left)
    else this.#open.delete(peer)
    if (left.length === 0) this.#usedAt.delete(peer)
    this.#measure()
    if (left.length > 0) return
    this.#emit(parted ? { type: 'disconnected', peer, parted } : { type: 'disconnected', peer })
  }

  /** Dials an address at once, whoever answers there and however often it failed before. @throws MeshError */
  async dial(address: string, signal?: AbortSignal): Promise<PeerId> {
    const attempt = this.#dialAddress(address, undefined, signal)
    this.#attempts.set(address, attempt)
    try {
      return (await attempt).remotePeer.toString()
    } finally {
      if (this.#attempts.get(address) === attempt) this.#attempts.delete(address)
    }
  }

  /**
   * Returns the open connection to this peer, or dials it. Concurrent callers share one dial.
   * @throws MeshError `MSH_UNREACHABLE`, without dialling during the pause after a failed dial unless `isUrgent`.
   */
  async connect(peer: PeerId, isUrgent = false): Promise<Connection> {
    const open = this.current(peer)
    if (open !== undefined) return open
    const pending = this.#dialing.get(peer)
    if (pending !== undefined) return await pending.promise
    const address = this.#addresses.get(peer)
    if (address === undefined) {
      throw new MeshError('MSH_UNREACHABLE', `${peer} is not connected and its address is not known`)
    }
    const waitMs = this.#backoff(peer).waitMs(this.#now())
    if (waitMs > 0 && !isUrgent) {
      throw new MeshError('MSH_UNREACHABLE', `${address} could not be reached, next attempt in ${waitMs} ms`)
    }
    return await this.#startDial(peer, address)
  }

  /** Dials the address of a peer although it may have a relayed connection. Concurrent callers share one dial. @throws MeshError */
  async dialDirect(peer: PeerId): Promise<Connection> {
    const address = this.#addresses.get(peer)
    if (address === undefined) throw new MeshError('MSH_UNREACHABLE', `the address of ${peer} is not known`)
    const dial =
      this.#directDials.get(peer) ??
      this.#dialAddress(address, peer).finally(() => this.#directDials.delete(peer))
    this.#directDials.set(peer, dial)
    return await dial
  }

  async #startDial(peer: PeerId, address: string): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>()
    this.#dialing.set(peer, { promise, resolve })
    this.#dialPeer(peer, address)
      .then(resolve, (error: unknown) => {
        if (this.current(peer) === undefined && this.#addresses.get(peer) === address) {
          this.#backoff(peer).failed(this.#now())
        }
        reject(error)
      })
      .finally(() => this.#dialing.delete(peer))
    return await promise
  }

  /** Waits for an attempt that is under way at this address, because a second handshake would only make a surplus connection. */
  async #dialPeer(peer: PeerId, address: string): Promise<Connection> {
    if (!this.#hasPlace(peer)) throw this.#full()
    const traversal = this.#nat?.connect(peer)
    if (traversal !== undefined) return await traversal
    const attempt = this.#attempts.get(address)
    if (attempt !== undefined) await attempt.catch(() => {})
    return this.current(peer) ?? (await this.#dialAddress(address, peer))
  }

  async #dialAddress(address: string, peer?: PeerId, signal?: AbortSignal): Promise<Connection> {
    const target = parseAddress(address)
    if (!this.#hasPlace(peer)) throw this.#full()
    // Connections that both ends have agreed to close may still be open: the host must not answer with one of them.
    const force = peer !== undefined && this.#open.has(peer) && this.current(peer) === undefined
    return await this.#dialer.dial({ ...target, address, peer, force }, signal)
  }

  #full(): MeshError {
    this.#metrics.dials.inc({ result: 'full' })
    const { connectionsMax, onDemandMax } = this.#options
    return new MeshError(
      'MSH_FULL',
      `this node has as many connections as it may have (mesh.connections_max ${connectionsMax}, mesh.on_demand_max ${onDemandMax})`,
    )
  }

  #backoff(peer: PeerId): Backoff {
    let backoff = this.#backoffs.get(peer)
    if (backoff === undefined) {
      backoff = new Backoff(BACKOFF)
      this.#backoffs.set(peer, backoff)
    }
    return backoff
  }

  #measure(): void {
    this.#metrics.peers.set(this.#open.size)
    this.#metrics.connections.set(this.all().length)
    this.#metrics.indirect.set(this.all().filter(({ direct }) => !direct).length)
    this.#metrics.onDemand.set(this.onDemand)
    this.#metrics.surplus.set(this.#surplus.size)
  }

  #emit(event: PeerEvent): void {
    // This node is closing its connections. A listener would take that for the death of the peers.
    if (this.#stopped.signal.aborted) return
    this.#log.debug(event, `peer ${event.type}`)
    this.#listeners.notify(event)
  }
}

const CLOSE_TIMEOUT_MS = 300

async function closeSoon(connection: Connection): Promise<void> {
  try {
    // Flushes first, so that the last message of a node that leaves arrives.
    await connection.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
  } catch (error) {
    connection.abort(asError(error))
  }
}
