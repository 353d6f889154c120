import { AT, isTcp, PACKET_BYTES_MIN, PROTOCOLS } from '../packet.ts'

export const ETHER_TYPES = { ipv4: 0x0800, arp: 0x0806 } as const
export const TCP_FLAGS = { fin: 1, syn: 2, rst: 4, ack: 16 } as const
/** Offsets in a TCP header. */
export const TCP_AT = { sequence: 4, acknowledged: 8, length: 12, flags: 13, checksum: 16 } as const
/** Offsets in a packet with ARP. */
export const ARP_AT = {
  operation: 34,
  senderMac: 36,
  sender: 42,
  targetMac: 46,
  target: 52,
  end: 56,
} as const
export const ARP_OPERATIONS = { request: 1, reply: 2 } as const
const UDP_CHECKSUM_AT = 6
const VIRTIO_NEEDS_CHECKSUM = 1

/** An IPv4 address with its MAC address. */
type Neighbour = readonly [address: number, mac: number]

/** Builds an ARP reply, without Ethernet addresses. If both arguments are the same, it is an announcement. */
export function arpReply([sender, senderMac]: Neighbour, [target, targetMac]: Neighbour): Buffer {
  const packet = Buffer.alloc(ARP_AT.end)
  packet.writeUInt16BE(ETHER_TYPES.arp, AT.etherType)
  // Ethernet and IPv4, with the lengths of their addresses.
  packet.set([0, 1, 8, 0, 6, 4], AT.ip)
  packet.writeUInt16BE(ARP_OPERATIONS.reply, ARP_AT.operation)
  packet.writeUIntBE(senderMac, ARP_AT.senderMac, 6)
  packet.writeUInt32BE(sender, ARP_AT.sender)
  packet.writeUIntBE(targetMac, ARP_AT.targetMac, 6)
  packet.writeUInt32BE(target, ARP_AT.target)
  return packet
}

/** A TCP connection as a container of this host sees it. */
export interface Connection {
  readonly local: number
  readonly localPort: number
  readonly remote: number
  readonly remotePort: number
  /** These two are from the last segment that the container has sent. */
  sequence: number
  acknowledged: number
}

/** Builds the segment that resets a connection at its local end, also while that still waits for the answer to its SYN. */
export function resetOf(connection: Connection): Buffer {
  const at = PACKET_BYTES_MIN
  const packet = Buffer.alloc(at + 20)
  packet.writeUInt16BE(ETHER_TYPES.ipv4, AT.etherType)
  // IPv4 without options, 40 bytes, no fragment, 64 hops.
  packet.set([0x45, 0, 0, 40, 0, 0, 0, 0, 64, PROTOCOLS.tcp], AT.ip)
  packet.writeUInt32BE(connection.remote, AT.source)
  packet.writeUInt32BE(connection.local, AT.target)
  packet.writeUInt16BE(0xffff - sumOf(packet, AT.ip, at), AT.checksum)
  packet.writeUInt16BE(connection.remotePort, at)
  packet.writeUInt16BE(connection.localPort, at + 2)
  packet.writeUInt32BE(connection.acknowledged, at + TCP_AT.sequence)
  packet.writeUInt32BE((connection.sequence + 1) >>> 0, at + TCP_AT.acknowledged)
  packet.set([5 << 4, TCP_FLAGS.rst | TCP_FLAGS.ack], at + TCP_AT.length)
  const sum = folded(sumOf(packet, AT.source, packet.length) + PROTOCOLS.tcp + 20)
  packet.writeUInt16BE(0xffff - sum, at + TCP_AT.checksum)
  return packet
}

/** Changes the addresses of a packet, and adjusts its checksums as in RFC 1624. @param at the offset of its TCP or UDP header */
export function readdress(packet: Buffer, at: number, source: number, target: number): void {
  const before = sumOf(packet, AT.source, PACKET_BYTES_MIN)
  packet.writeUInt32BE(source, AT.source)
  packet.writeUInt32BE(target, AT.target)
  const growth = folded(sumOf(packet, AT.source, PACKET_BYTES_MIN) + 0xffff - before)
  const add = (field: number, amount: number): number =>
    packet.writeUInt16BE(folded(packet.readUInt16BE(field) + amount), field)
  add(AT.checksum, 0xffff - growth)
  const field = at + (isTcp(packet) ? TCP_AT.checksum : UDP_CHECKSUM_AT)
  // An unfinished checksum is the sum of the pseudo-header, not yet inverted. A datagram may have no checksum at all.
  if (packet.readUInt8(AT.virtio) & VIRTIO_NEEDS_CHECKSUM) add(field, growth)
  else if (isTcp(packet) || packet.readUInt16BE(field) !== 0) add(field, 0xffff - growth)
}

function sumOf(packet: Buffer, start: number, end: number): number {
  let sum = 0
  for (let at = start; at < end; at += 2) sum += packet.readUInt16BE(at)
  return folded(sum)
}

function folded(sum: number): number {
  return sum % 0xffff || 0xffff
}
