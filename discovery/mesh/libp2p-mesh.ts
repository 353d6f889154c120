import type { Ed25519PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { Listeners } from '../../runtime/listeners.ts'
import { ChannelGate } from './channel-gate.ts'
import { Channels, PARTING_CHANNEL } from './channels/channels.ts'
import { MeshError } from './errors.ts'
import { TopicGossip } from './gossip.ts'
import type { GuestHandler } from './guests/guest-acceptor.ts'
import { answerProbe, type MeshProbeResult, type MeshProbeTarget, PROBE, probe } from './guests/probe.ts'
import { Keyring } from './handshake/cluster-key.ts'
import { IdentityGuard } from './handshake/identity-guard.ts'
import { RevokedPeers } from './handshake/revoked-peers.ts'
import { drawRun } from './handshake/run-note.ts'
import { loadIdentity } from './identity.ts'
import { MeshLifecycle } from './lifecycle.ts'
import { DEFAULT_LIMITS } from './limits.ts'
import { MeshMetrics } from './metrics.ts'
import type { Libp2pMeshOptions } from './options.ts'
import { Refusals } from './refusals.ts'
import { SideConnections } from './side-connections.ts'
import { Signing } from './signing.ts'
import type { Sockets } from './sockets/sockets.ts'
import type { Mesh, PeerEvent, PeerId, PeerTraits, RequestOptions } from './types.ts'

interface Libp2pMeshCollaborators {
  readonly log: Logger
  readonly metrics?: Registry
  /** A monotonic clock in milliseconds. */
  readonly now?: () => number
}

/** When a second process with the identity of a peer connects, the first counts as dead if it does not answer within this time. */
const RUN_PROBE_MS_MAX = 2_000

/**
 * The mesh over libp2p: one TCP port, one encrypted connection per peer, streams for channels, gossipsub for topics.
 *
 * The membership tells the mesh the addresses of peers (`setAddress`) and whose connections to keep (`keep`). A peer is
 * dialled when a message for it finds no connection (`connections/`), and an unneeded connection is closed when both ends
 * agree (`idle-connections.ts`). On a new connection, noise encrypts and authenticates the peer ids; then each end proves with
 * an HMAC that it holds a cluster key (`handshake/`). Only after that do the other parts see the connection. A message goes
 * into the queue of its channel and peer, and from there as a frame to that channel's stream, at whose other end a handler
 * takes it (`channels/`). The same port takes connections for bulk (`sockets/`) and those that a third member relays (`nat/`).
 *
 * This class creates the parts and is their public interface. `lifecycle.ts` starts and stops the libp2p host, and
 * `side-connections.ts` owns the bulk sockets and the relay.
 */
export class Libp2pMesh implements Mesh {
  readonly id: PeerId
  /** Who talks with a guest of the mesh port, by the purpose that the guest names. */
  readonly guests = new Map<string, GuestHandler>()
  readonly revoked = new RevokedPeers((peer) => this.#side.end(peer))
  readonly gate = new ChannelGate()
  readonly behindNat: boolean
  readonly sockets: Sockets
  readonly #side: SideConnections
  readonly #options: Libp2pMeshOptions
  readonly #keys: Keyring
  readonly #log: Logger
  readonly #identityGuard: IdentityGuard
  readonly #channels: Channels
  readonly #gossip: TopicGossip
  readonly #signing: Signing
  readonly #listeners = new Listeners<[PeerEvent]>((err) =>
    this.#log.error({ err }, 'a listener of peer events failed'),
  )
  readonly #lifecycle: MeshLifecycle
  readonly #refusals: Refusals

  /** Loads or creates the identity of the node. @throws MeshError `MSH_IDENTITY` or `MSH_KEY_FILE` */
  static async create(
    options: Libp2pMeshOptions,
    collaborators: Libp2pMeshCollaborators,
  ): Promise<Libp2pMesh> {
    return new Libp2pMesh(options, { ...collaborators, privateKey: await loadIdentity(options.dataDir) })
  }

  constructor(
    options: Libp2pMeshOptions,
    collaborators: Libp2pMeshCollaborators & { readonly privateKey: Ed25519PrivateKey },
  ) {
    this.#options = options
    this.#keys = new Keyring(options.keys)
    const limits = { ...DEFAULT_LIMITS, ...options.limits }
    this.#log = collaborators.log
    const now = collaborators.now ?? (() => performance.now())
    const metrics = new MeshMetrics(
      collaborators.metrics,
      () =>
        this.#lifecycle.running?.connections.all().reduce((sum, { streams }) => sum + streams.length, 0) ?? 0,
    )
    this.id = peerIdFromPrivateKey(collaborators.privateKey).toString()
    this.#signing = new Signing({
      clusterName: options.clusterName,
      privateKey: collaborators.privateKey,
    })
    const shared = { log: this.#log, metrics, now }
    const probeMs = Math.min(RUN_PROBE_MS_MAX, limits.handshakeTimeoutMs / 2)
    this.#identityGuard = new IdentityGuard({ self: this.id, run: drawRun(), probeMs }, shared)
    this.#channels = new Channels({ limits }, shared)
    metrics.connectionsMax.set({ kind: 'kept' }, limits.connectionsMax)
    metrics.connectionsMax.set({ kind: 'on_demand' }, limits.onDemandMax)
    this.#channels.setHandler(PARTING_CHANNEL, 'request', async (from) =>
      this.#lifecycle.demandRunning().idle.answer(from),
    )
    this.guests.set(PROBE, (visit) => answerProbe(visit, { ...options, keys: this.#keys }))
    this.#gossip = new TopicGossip({ self: this.id, bytesMax: limits.gossipBytesMax }, shared)
    this.behindNat = options.behindNat ?? false
    const node = { self: this.id, behindNat: this.behindNat }
    this.#side = new SideConnections(
      { ...node, relayedMax: limits.relayedMax },
      {
        ...shared,
        mesh: this,
        connections: () => this.#lifecycle.demandRunning().connections,
        accept: (socket, address) =>
          this.#lifecycle.demandRunning().host.services.transport.accept(socket, address),
        isRevoked: (peer) => this.revoked.has(peer),
      },
    )
    this.sockets = this.#side.sockets
    this.#refusals = new Refusals(shared)
    this.#lifecycle = new MeshLifecycle(
      { ...options, ...node, limits },
      {
        ...shared,
        privateKey: collaborators.privateKey,
        keys: this.#keys,
        revoked: this.revoked,
        identityGuard: this.#identityGuard,
        refusals: this.#refusals,
        guests: this.guests,
        channels: this.#channels,
        gossip: this.#gossip,
        side: this.#side,
        listeners: this.#listeners,
      },
    )
    this.onPeer((event) => {
      if (event.type === 'disconnected' && event.parted !== true) this.#side.meshConnectionLost(event.peer)
    })
  }

  /** The IP addresses from which agents have looked for another node or cluster at this port in the last minute. They have proved nothing. */
  strangers(): readonly string[] {
    return this.#refusals.strangers()
  }

  /**
   * Proves membership with these keys from now on. Open connections are not touched.
   * @throws MeshError `MSH_KEY_FILE`
   */
  setKeys(keys: readonly Uint8Array[]): void {
    this.#keys.replace(keys)
  }

  get advertise(): string {
    return this.#lifecycle.advertise
  }

  /** The address of another process with the identity of this node, while peers refuse this node because of it. */
  get identityInUseAt(): string | null {
    return this.#identityGuard.inUseAt
  }

  /** Listens, unless there is no cluster key. @throws MeshError `MSH_LISTEN` naming the address that cannot be used, or `MSH_LIBRARY`. */
  start(): Promise<void> {
    return this.#lifecycle.start()
  }

  stop(): Promise<void> {
    return this.#lifecycle.stop()
  }

  async dial(address: string, signal?: AbortSignal): Promise<PeerId> {
    if (!this.#keys.usable) {
      throw new MeshError(
        'MSH_NO_KEY',
        `cannot connect to ${address}: a cluster of more than one node needs a cluster key (cluster.key_file)`,
      )
    }
    return await this.#lifecycle.demandRunning().connections.dial(address, signal)
  }

  /** Tries the way to an address over a new connection, with the keys of this node. */
  probe(target: MeshProbeTarget): Promise<MeshProbeResult> {
    return probe(target, { clusterName: this.#options.clusterName, keys: this.#keys })
  }

  async connect(peer: PeerId): Promise<void> {
    await this.#lifecycle.demandRunning().connections.connect(peer, true)
  }

  via(peer: PeerId): PeerId | null {
    return this.#lifecycle.running?.connections.via(peer) ?? null
  }

  /** The level that a peer has told in its last handshake; null if it told none, or there was none. */
  levelOf(peer: PeerId): number | null {
    return this.#lifecycle.levelOf(peer)
  }

  /** Whether this node is behind NAT, and has found no way to a peer that it wants to stay connected to. */
  misses(peer: PeerId): boolean {
    return this.#lifecycle.running?.traversal.misses(peer) ?? false
  }

  setAddress(peer: PeerId, address: string, traits: PeerTraits = { behindNat: false, isGone: false }): void {
    if (peer === this.id) return
    this.#side.setTraits(peer, traits)
    this.#lifecycle.setAddress(peer, address)
  }

  forget(peer: PeerId): void {
    this.#lifecycle.forget(peer)
  }

  keep(peers: readonly PeerId[] | null): void {
    this.#lifecycle.keep(peers)
  }

  connected(): readonly PeerId[] {
    return this.#lifecycle.running?.connections.connected() ?? []
  }

  neighbours(): readonly PeerId[] {
    const connections = this.#lifecycle.running?.connections
    return connections?.connected().filter((peer) => connections.isKept(peer)) ?? []
  }

  onTicket(handler: Parameters<Mesh['onTicket']>[0]): void {
    this.#side.tickets.onUnannounced(handler)
  }

  onPeer(listener: (event: PeerEvent) => void): () => void {
    return this.#listeners.add(listener)
  }

  send(peer: PeerId, channel: string, payload: Uint8Array): boolean {
    return this.gate.refusal(peer, channel, 'out') === null && this.#channels.send(peer, channel, payload)
  }

  onMessage(channel: string, handler: (from: PeerId, payload: Uint8Array) => void): void {
    this.#channels.setHandler(channel, 'message', this.gate.filter(channel, handler))
  }

  async request(
    peer: PeerId,
    channel: string,
    payload: Uint8Array,
    options: RequestOptions,
  ): Promise<Uint8Array> {
    this.gate.demand(peer, channel, 'out')
    return await this.#channels.request(peer, channel, payload, options)
  }

  onRequest(channel: string, handler: Parameters<Mesh['onRequest']>[1]): void {
    this.#channels.setHandler(channel, 'request', async (from, payload, signal) => {
      this.gate.demand(from, channel, 'in')
      return await handler(from, payload, signal)
    })
  }

  async publish(topic: string, payload: Uint8Array): Promise<void> {
    await this.#gossip.publish(topic, payload)
  }

  subscribe(topic: string, handler: (from: PeerId, payload: Uint8Array) => void): void {
    this.#gossip.subscribe(topic, this.gate.filter(topic, handler))
  }

  sign(context: string, payload: Uint8Array): Uint8Array {
    return this.#signing.sign(context, payload)
  }

  verify(peer: PeerId, context: string, payload: Uint8Array, signature: Uint8Array): boolean {
    return this.#signing.verify(peer, context, payload, signature)
  }
}
