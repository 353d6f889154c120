import { isForAll, isMemberAddress, networkOf, sliceOf } from './addresses.ts'
import type { Channel } from './channel.ts'
import { sourceOf, targetOf } from './packet.ts'

type Port = Pick<Channel, 'send'>

/** Passes packets between the links of this host and other hosts. A packet stays in its network, and comes from its sender's slice. */
export class Router {
  readonly counts = { sentBytes: 0, receivedBytes: 0, refused: 0, congested: 0 }
  /** By the first address of the network. */
  #links: ReadonlyMap<number, { readonly start: number; readonly port: Port }> = new Map()
  #peers: ReadonlyMap<number, Port> = new Map()

  /** Replaces all routes. The keys are the first addresses of slices. */
  setRoutes(links: ReadonlyMap<number, Port>, peers: ReadonlyMap<number, Port>): void {
    this.#links = new Map(links.entries().map(([start, port]) => [networkOf(start), { start, port }]))
    this.#peers = peers
  }

  fromLink(from: Port, packet: Buffer): void {
    const [source, target] = [sourceOf(packet), targetOf(packet)]
    const link = this.#links.get(networkOf(source))
    const peer = networkOf(target) === networkOf(source) ? this.#peers.get(sliceOf(target)) : undefined
    const isOwn = link?.port === from && link.start === sliceOf(source)
    if (isOwn && isForAll(source, target)) {
      for (const [start, each] of this.#peers)
        if (networkOf(start) === networkOf(source)) this.#send(each, packet)
    } else if (isOwn && peer !== undefined) this.#send(peer, packet)
    else this.counts.refused += 1
  }

  fromPeer(from: Port, packet: Buffer): void {
    const [source, target] = [sourceOf(packet), targetOf(packet)]
    const link = this.#links.get(networkOf(source))
    const isForHere = isForAll(source, target) || (sliceOf(target) === link?.start && isMemberAddress(target))
    if (link !== undefined && isForHere && this.#peers.get(sliceOf(source)) === from) {
      this.counts.receivedBytes += packet.length
      link.port.send(packet)
    } else this.counts.refused += 1
  }

  #send(peer: Port, packet: Buffer): void {
    this.counts.sentBytes += packet.length
    peer.send(packet)
  }
}
