import { isTcp, sourceOf, targetOf, transportAt } from './packet.ts'

const BYTES_MAX = 4 * 2 ** 20
/** A flow that has this much waiting, for this long, loses packets. Its sender sees no other loss, and would never slow down. */
const BACKLOG = { bytes: 64 * 1024, ms: 100 }
/** TCP doubles its pause after each loss. Delivering its packets after a restart of an agent ends that pause at once. */
const AGE_MS_MAX = { tcp: 60_000, other: 2_000 }
/** What a waiting packet costs besides its bytes. */
const OVERHEAD_BYTES = 256

interface WaitingFlow {
  readonly packets: { readonly packet: Buffer; readonly atMs: number }[]
  bytes: number
}

/** Packets that wait for a socket. Flows take turns, so that a query does not wait behind a whole download. */
export class PacketQueue {
  /** In the order of their next turns. */
  readonly #flows = new Map<number, WaitingFlow>()
  readonly #onDrop: () => void
  #bytes = 0

  constructor(onDrop: () => void) {
    this.#onDrop = onDrop
  }

  add(packet: Buffer, nowMs: number): void {
    const at = transportAt(packet)
    const key =
      Math.imul(sourceOf(packet), 31) ^ targetOf(packet) ^ (at === null ? 0 : packet.readInt32BE(at))
    const flow = this.#flows.get(key) ?? { packets: [], bytes: 0 }
    const isLate = nowMs - (flow.packets[0]?.atMs ?? nowMs) > BACKLOG.ms
    // Half of the room is reserved for flows without a backlog.
    if (flow.bytes > BACKLOG.bytes ? isLate || this.#bytes > BYTES_MAX / 2 : this.#bytes > BYTES_MAX) {
      this.#onDrop()
      return
    }
    // A small part of a large buffer would keep all of that in memory.
    const isPart = packet.length * 4 < packet.buffer.byteLength
    flow.packets.push({ packet: isPart ? Buffer.from(packet) : packet, atMs: nowMs })
    flow.bytes += packet.length + OVERHEAD_BYTES
    this.#bytes += packet.length + OVERHEAD_BYTES
    this.#flows.set(key, flow)
  }

  /** Removes and returns the next packet; null if none waits. */
  take(nowMs: number): Buffer | null {
    for (const [key, flow] of this.#flows) {
      const { packet, atMs } = flow.packets.shift() as WaitingFlow['packets'][number]
      flow.bytes -= packet.length + OVERHEAD_BYTES
      this.#bytes -= packet.length + OVERHEAD_BYTES
      this.#flows.delete(key)
      if (flow.packets.length > 0) this.#flows.set(key, flow)
      if (nowMs - atMs <= AGE_MS_MAX[isTcp(packet) ? 'tcp' : 'other']) return packet
      this.#onDrop()
    }
    return null
  }
}
