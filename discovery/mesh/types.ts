import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'

/** Identity of a node: its libp2p peer id in text form. It lasts as long as the data directory and is never reused. */
export type PeerId = string

/** Bounds of a request over the mesh. */
export interface RequestOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** Something that happened to the connection to a peer that has proved its membership. */
export type PeerEvent =
  | { readonly type: 'connected'; readonly peer: PeerId; readonly address: string }
  /** `parted`: both ends had agreed to close the connection, so its end says nothing about the peer. */
  | { readonly type: 'disconnected'; readonly peer: PeerId; readonly parted?: true }

/** What the membership knows of a peer besides its address. */
export interface PeerTraits {
  /** Only nodes in its own network can dial it. */
  readonly behindNat: boolean
  /** It has failed or left, so it is no use as a relay. */
  readonly isGone: boolean
}

/** A TCP connection of its own to a member, with TLS 1.3 from end to end. */
export interface MeshSocket {
  readonly socket: TLSSocket
  /** The member that relays it. Null if it is direct. */
  readonly via: PeerId | null
}

/**
 * Connections for bulk, so that it never waits in front of a heartbeat. They use the mesh port, whichever end can dial. A socket
 * is destroyed when its peer is revoked or forgotten, or the mesh stops. It does not keep the mesh connection open.
 */
export interface MeshSockets {
  /**
   * Opens a socket within 10 s. The signal only ends the attempt.
   * @throws MeshError `MSH_PROTOCOL` (an older release), `MSH_REMOTE` (the peer refuses, or does not accept the purpose),
   * `MSH_FULL`, or another code if the peer cannot be reached; or the reason of the signal
   */
  open(peer: PeerId, purpose: string, signal: AbortSignal): Promise<MeshSocket>
  /** Takes the sockets that members open for this purpose. @throws Error if the purpose has a handler already */
  accept(purpose: string, handler: (from: PeerId, socket: TLSSocket) => void): void
}

/**
 * The encrypted network between the nodes of one cluster. A peer that cannot prove the cluster key and name never
 * becomes visible here. Channels are named message streams: one lasting stream per peer, channel and direction.
 */
export interface Mesh {
  readonly id: PeerId
  /** host:port other nodes are told to dial. */
  readonly advertise: string
  /** Nodes outside the network of this one cannot dial it (`mesh.behind_nat`). */
  readonly behindNat: boolean
  readonly sockets: MeshSockets
  start(): Promise<void>
  stop(): Promise<void>
  /** Connects to `host:port` and returns the id of the peer there. @throws MeshError with a sentence for the operator */
  dial(address: string, signal?: AbortSignal): Promise<PeerId>
  /**
   * Connects to a peer whose address is set, however often that failed before. If either node is behind NAT, a third member may
   * relay the connection. @throws MeshError
   */
  connect(peer: PeerId): Promise<void>
  /** Sets the address to dial when there is a message for `peer` and no connection. */
  setAddress(peer: PeerId, address: string, traits?: PeerTraits): void
  /** Forgets the address of a peer and closes its connection. */
  forget(peer: PeerId): void
  /** Keeps the connections to these peers. Others are closed when idle and made again when a message needs one. Null: keeps all. */
  keep(peers: readonly PeerId[] | null): void
  connected(): readonly PeerId[]
  /** The member that relays the connection to this peer; null if that is direct, or if there is none. */
  via(peer: PeerId): PeerId | null
  /** The connected peers whose connections are kept. Periodic traffic to just any peer should go to these, so that it keeps no other connection in use. */
  neighbours(): readonly PeerId[]
  onPeer(listener: (event: PeerEvent) => void): () => void
  /** Sends a message, best effort, in order per peer and channel. False if dropped: the peer is unreachable or the queue is full. */
  send(peer: PeerId, channel: string, payload: Uint8Array): boolean
  onMessage(channel: string, handler: (from: PeerId, payload: Uint8Array) => void): void
  /** @throws MeshError `MSH_UNREACHABLE` (never sent), `MSH_TIMEOUT` or `MSH_CLOSED` (may have been received), `MSH_REMOTE` (handler threw). */
  request(peer: PeerId, channel: string, payload: Uint8Array, options: RequestOptions): Promise<Uint8Array>
  onRequest(
    channel: string,
    handler: (from: PeerId, payload: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>,
  ): void
  /**
   * Asks `handler` about each ticket that a connection presents at the mesh port although no member has announced it. Anybody can
   * present one. Unless a handler takes the connection, it is closed.
   */
  onTicket(handler: TicketHandler): void
  /** Gossips to every node subscribed to `topic`. Messages may be lost. */
  publish(topic: string, payload: Uint8Array): Promise<void>
  subscribe(topic: string, handler: (from: PeerId, payload: Uint8Array) => void): void
  /** Signs a payload for this node (Ed25519, 64 bytes). `context` names the purpose; the signature is valid for no other. */
  sign(context: string, payload: Uint8Array): Uint8Array
  /** Whether `peer` signed this payload for this context. The id of a peer contains its public key. */
  verify(peer: PeerId, context: string, payload: Uint8Array, signature: Uint8Array): boolean
}

/** Returns false for a ticket that it does not know, which counts as a failed handshake; otherwise true, or the function that takes the paused connection. */
export type TicketHandler = (ticket: string) => boolean | ((socket: Socket) => void)
