import type { Logger } from 'pino'
import type { Connections } from './connections/connections.ts'
import type { MeshMetrics } from './metrics.ts'
import { NatDirectory } from './nat/directory.ts'
import { Relay } from './nat/relay.ts'
import { PeerSockets } from './sockets/peer-sockets.ts'
import { Rendezvous } from './sockets/rendezvous.ts'
import { Sockets } from './sockets/sockets.ts'
import { Tickets } from './sockets/tickets.ts'
import type { Mesh, PeerId, PeerTraits } from './types.ts'

interface SideConnectionsOptions {
  readonly self: PeerId
  readonly behindNat: boolean
  readonly relayedMax: number
}

type RelayCollaborators = ConstructorParameters<typeof Relay>[1]

interface SideConnectionsCollaborators extends Pick<RelayCollaborators, 'accept'> {
  readonly mesh: Mesh
  /** @throws MeshError `MSH_STOPPED` */
  readonly connections: () => Connections
  readonly isRevoked: (peer: PeerId) => boolean
  readonly metrics: MeshMetrics
  readonly log: Logger
  readonly now: () => number
}

/** The TCP connections that a node has besides its direct mesh connections: sockets for bulk data, and the legs of relayed connections. */
export class SideConnections {
  readonly tickets = new Tickets()
  readonly directory: NatDirectory
  readonly relay: Relay
  readonly sockets: Sockets
  readonly #openSockets: PeerSockets
  readonly #legs: PeerSockets

  constructor(
    { self, behindNat, relayedMax }: SideConnectionsOptions,
    collaborators: SideConnectionsCollaborators,
  ) {
    const parts = { ...collaborators, tickets: this.tickets }
    this.#openSockets = new PeerSockets(parts.now)
    this.#legs = new PeerSockets(parts.now)
    this.directory = new NatDirectory(self, behindNat)
    this.relay = new Relay(
      { self, relayedMax },
      { ...parts, rendezvous: new Rendezvous('relay', parts), directory: this.directory, legs: this.#legs },
    )
    this.sockets = new Sockets({
      ...parts,
      rendezvous: new Rendezvous('socket', parts),
      relay: this.relay,
      open: this.#openSockets,
    })
  }

  /** Records whether a peer is behind NAT, and whether it has gone. */
  setTraits(peer: PeerId, traits: PeerTraits): void {
    // A relay that has died in silence closes nothing, and its connections would hide that another one is needed.
    if (traits.isGone && !this.directory.isGone(peer)) this.#legs.end(peer)
    this.directory.set(peer, traits)
  }

  /** Ends the side connections of one peer, or of all peers. Connections younger than `ageMs` stay open. */
  end(peer?: PeerId, ageMs?: number): void {
    this.#openSockets.end(peer, ageMs)
    this.#legs.end(peer, ageMs)
  }

  /**
   * Ends the side connections of a peer whose mesh connection was lost, if NAT may be the cause. A NAT router drops all its mappings
   * at once and silently, so the next request over an idle socket would fail.
   */
  meshConnectionLost(peer: PeerId, ageMs?: number): void {
    if (this.directory.mayRelay(peer)) this.end(peer, ageMs)
  }
}
