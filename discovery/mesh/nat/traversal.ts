import type { Connection } from '@libp2p/interface'
import { Backoff } from '../../../runtime/backoff.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { abortable, pause } from '../../../runtime/wait.ts'
import type { Connections } from '../connections/connections.ts'
import { MeshError, NobodyListensError } from '../errors.ts'
import { connectTimeout } from '../sockets/rendezvous.ts'
import type { TcpTransport } from '../transport/tcp-transport.ts'
import type { PeerId } from '../types.ts'
import type { NatDirectory } from './directory.ts'
import { circuitAddress, type Relay } from './relay.ts'

interface TraversalCollaborators {
  readonly directory: NatDirectory
  readonly relay: Pick<Relay, 'open'>
  readonly transport: Pick<TcpTransport, 'upgradeOutbound'>
  readonly connections: Pick<Connections, 'current' | 'dialDirect' | 'direct' | 'isKept'>
  readonly now: () => number
}

/** How long a direct dial has before a relay is asked. A peer behind NAT answers from the same LAN or not at all. */
const HEAD_START_MS = { behindNat: 300, dialable: 2_000 }
const TICK_MS = 250
const DIALS_MAX = 16
/** For this long after its loss, a member is dialled at every tick. That covers a reboot. */
const EAGER_MS = 120_000
const LOST_BACKOFF = { firstMs: 1_000, maxMs: 5_000 }
const RELAYED_BACKOFF = { firstMs: 1_000, maxMs: 60_000 }

/** Finds the way to a peer when this node or the peer is behind NAT: directly if that works, else through a relay. */
export class Traversal {
  readonly #options: { readonly behindNat: boolean; readonly handshakeTimeoutMs: number }
  readonly #with: TraversalCollaborators
  readonly #stopped = new AbortController()
  readonly #timer: NodeJS.Timeout | undefined
  /** The peers with which this node wants a direct connection and has none. */
  #wanted = new Map<
    PeerId,
    { readonly isRelayed: boolean; readonly since: number; readonly backoff: Backoff }
  >()
  /** The living peers to which no way was found at the last attempt. */
  readonly #missed = new Set<PeerId>()
  readonly #dialing = new Set<PeerId>()

  constructor(
    options: { readonly behindNat: boolean; readonly handshakeTimeoutMs: number },
    collaborators: TraversalCollaborators,
  ) {
    this.#options = options
    this.#with = collaborators
    if (options.behindNat) this.#timer = setInterval(() => this.#tick(), TICK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopped.abort(new MeshError('MSH_STOPPED', 'the mesh is stopped'))
  }

  /** @throws MeshError. It is a `NobodyListensError` only if that says something about the peer. */
  async connect(peer: PeerId): Promise<Connection> {
    // Outside its own network, the address of a node behind NAT leads nowhere or to a stranger.
    if (!this.#options.behindNat) return await this.#throughRelay(peer)
    try {
      return await this.#eitherWay(peer)
    } catch (error) {
      this.#missed.add(peer)
      throw error
    }
  }

  /** Whether a kept peer has no connection, and either is gone or could not be reached at the last attempt. */
  misses(peer: PeerId): boolean {
    const { directory, connections } = this.#with
    const isWanted = connections.isKept(peer) && connections.current(peer) === undefined
    return isWanted && (this.#missed.has(peer) || directory.isGone(peer))
  }

  async #eitherWay(peer: PeerId): Promise<Connection> {
    const { directory, connections } = this.#with
    const isHidden = directory.isBehindNat(peer)
    const direct = connections.dialDirect(peer)
    const headStartMs = isHidden ? HEAD_START_MS.behindNat : HEAD_START_MS.dialable
    const wait = (): Promise<unknown> =>
      Promise.race([direct, pause(headStartMs, this.#stopped.signal)]).catch((error: unknown) => error)
    const early = await wait()
    if (!isHidden && early instanceof NobodyListensError) throw early
    try {
      // The direct dial goes on. If it succeeds too, both ends keep that connection.
      return connections.current(peer) ?? (await this.#throughRelay(peer))
    } catch (error) {
      if (!isHidden) return await direct
      await wait()
      const connection = connections.current(peer)
      if (connection === undefined) throw error
      return connection
    }
  }

  async #throughRelay(peer: PeerId): Promise<Connection> {
    const { relay, transport } = this.#with
    const relayed = await relay.open(peer, this.#stopped.signal)
    const signal = AbortSignal.any([this.#stopped.signal, connectTimeout(this.#options.handshakeTimeoutMs)])
    try {
      const address = circuitAddress(relayed, peer)
      return await abortable(
        transport.upgradeOutbound(relayed.socket, address, { signal, onProgress() {} }),
        signal,
      )
    } catch (cause) {
      relayed.socket.destroy()
      throw new MeshError('MSH_UNREACHABLE', `${peer} through ${relayed.via}: ${messageOf(cause)}`, { cause })
    }
  }

  /**
   * A member that restarts cannot dial this node, and the membership dials a failed one seldom and one that has left never.
   * So this node keeps dialling those that it has lost. It also tries to replace each relayed connection with a direct one.
   */
  #tick(): void {
    const { directory, connections, now } = this.#with
    for (const peer of this.#missed)
      if (directory.isGone(peer) || connections.current(peer) !== undefined) this.#missed.delete(peer)
    const before = this.#wanted
    this.#wanted = new Map()
    for (const peer of directory.peers()) {
      if (connections.direct(peer).length > 0) continue
      const isRelayed = connections.current(peer) !== undefined
      if (!isRelayed && (directory.isBehindNat(peer) || !connections.isKept(peer))) continue
      const known = before.get(peer)
      const backoff = new Backoff(isRelayed ? RELAYED_BACKOFF : LOST_BACKOFF)
      const want = known?.isRelayed === isRelayed ? known : { isRelayed, since: now(), backoff }
      this.#wanted.set(peer, want)
      // Whoever has just noticed the loss dials first.
      if (want !== known || want.backoff.waitMs(now()) > 0) continue
      if (this.#dialing.has(peer) || this.#dialing.size >= DIALS_MAX) continue
      this.#dialing.add(peer)
      connections
        .dialDirect(peer)
        .catch((error: unknown) => {
          // A peer that refuses the proof would do so again.
          const isAbsent = error instanceof MeshError && error.code === 'MSH_UNREACHABLE'
          if (isRelayed || !isAbsent || now() - want.since > EAGER_MS) want.backoff.failed(now())
        })
        .finally(() => this.#dialing.delete(peer))
    }
  }
}
