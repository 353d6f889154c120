import { isIPv4 } from 'node:net'
import { isLike } from '../../consensus/records/json.ts'
import type { Member, Membership } from '../../discovery/membership/types.ts'
import type { Mesh } from '../../discovery/mesh/types.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Channel } from './channel.ts'
import type { Announcement, HostState } from './host-state.ts'
import type { Router } from './router.ts'

/** Names the protocol between agents. An incompatible one gets another name. */
const PURPOSE = 'networks/1'
const EXAMPLE: Announcement = {
  zone: '',
  networks: [''],
  endpoints: [{ network: '', address: '', state: 'ready', names: [''], record: '', identity: '' }],
}

interface PeersCollaborators {
  readonly mesh: Pick<Mesh, 'sockets'>
  readonly membership: Pick<Membership, 'get' | 'members'>
  readonly state: HostState
  readonly router: Router
  readonly onChange: () => void
}

/** Another host that shares a network with this host. */
export interface Peer {
  readonly channel: Channel
  isDialling: boolean
  /** Why the last attempt to connect has failed. */
  failure: string | null
  /** For how many ticks it has been a live member without a working channel. */
  missedTicks: number
}

/** Keeps one channel to each host that shares a network with this host. The mesh encrypts its socket, and finds a way through NAT. */
export class Peers {
  /** By the name of the node. */
  readonly all = new Map<string, Peer>()
  readonly #with: PeersCollaborators
  readonly #stopped = new AbortController()

  constructor(collaborators: PeersCollaborators) {
    this.#with = collaborators
    collaborators.mesh.sockets.accept(PURPOSE, (from, socket) => {
      const name = collaborators.membership.get(from)?.name ?? ''
      const peer = this.all.get(name)
      if (peer === undefined || (this.liveMember(name)?.id ?? from) !== from) socket.destroy()
      else peer.channel.attach(socket)
    })
  }

  stop(): void {
    this.#stopped.abort()
    this.keep(new Set())
  }

  /** Sets the hosts to which there are channels. */
  keep(nodes: ReadonlySet<string>): void {
    const { router, onChange } = this.#with
    for (const [node, { channel }] of this.all) {
      if (nodes.has(node)) continue
      this.all.delete(node)
      channel.close()
    }
    for (const node of nodes.difference(this.all)) {
      const channel: Channel = new Channel({
        onPacket: (packet) => router.fromPeer(channel, packet),
        onState: (state) => isLike(EXAMPLE, state) && this.#hear(node, state as Announcement),
        onDrop: () => router.counts.congested++,
        onChange,
      })
      this.all.set(node, { channel, isDialling: false, failure: null, missedTicks: 0 })
    }
  }

  /** Sends heartbeats and opens missing sockets. Of two hosts, the host with the lower name opens the socket. */
  tick(): void {
    for (const [node, peer] of this.all) {
      peer.channel.tick()
      const member = peer.channel.isResponsive ? undefined : this.liveMember(node)
      peer.missedTicks = member === undefined ? 0 : peer.missedTicks + 1
      const isDue = this.#with.state.node < node && !peer.channel.isConnected && !peer.isDialling
      if (member !== undefined && isDue) void this.#dial(member, peer)
    }
  }

  liveMember(node: string): Member | undefined {
    return this.#with.membership
      .members()
      .find(({ name, status }) => name === node && (status === 'alive' || status === 'suspect'))
  }

  async #dial({ id, name }: Member, peer: Peer): Promise<void> {
    peer.isDialling = true
    try {
      const { socket } = await this.#with.mesh.sockets.open(id, PURPOSE, this.#stopped.signal)
      peer.failure = null
      if (this.all.get(name) === peer) peer.channel.attach(socket)
      else socket.destroy()
    } catch (error) {
      peer.failure = messageOf(error)
    } finally {
      peer.isDialling = false
    }
  }

  /** Stores an announcement. The endpoints of a network that it omits are kept, because their addresses may still be redirected. */
  #hear(node: string, { zone, networks, endpoints }: Announcement): void {
    const { state } = this.#with
    const old = state.now.peers.find((each) => each.node === node)
    const all = [
      ...endpoints.filter(({ network, address }) => networks.includes(network) && isIPv4(address)),
      ...(old?.endpoints.filter(({ network }) => !networks.includes(network)) ?? []),
    ]
    state.change({
      peers: [...state.now.peers.filter((each) => each !== old), { node, zone, networks, endpoints: all }],
    })
  }
}
