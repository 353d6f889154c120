/*
 * A packet has the same layout on its whole way, so that agents pass it on without copying:
 *
 *   4 bytes   the head of a message of `channel.ts`
 *   10 bytes  the kernel's `virtio_net_hdr`, with which 64 KiB of TCP travel unsegmented and without a finished checksum
 *   14 bytes  the Ethernet header
 *   the rest  IPv4; between a link and its bridge also ARP
 */

/** Offsets in a packet. */
export const AT = {
  virtio: 4,
  targetMac: 14,
  sourceMac: 20,
  etherType: 26,
  ip: 28,
  fragment: 34,
  protocol: 37,
  checksum: 38,
  source: 40,
  target: 44,
} as const
export const PACKET_BYTES_MIN = AT.ip + 20
export const PACKET_BYTES_MAX = AT.ip + 65_535
export const PROTOCOLS = { tcp: 6, udp: 17 } as const

export function sourceOf(packet: Buffer): number {
  return packet.readUInt32BE(AT.source)
}

export function targetOf(packet: Buffer): number {
  return packet.readUInt32BE(AT.target)
}

export function isTcp(packet: Buffer): boolean {
  return packet[AT.protocol] === PROTOCOLS.tcp
}

/** Returns the offset of the TCP or UDP header; null for another protocol, a fragment, or a truncated header. */
export function transportAt(packet: Buffer): number | null {
  if (!isTcp(packet) && packet[AT.protocol] !== PROTOCOLS.udp) return null
  const at = AT.ip + (packet.readUInt8(AT.ip) & 15) * 4
  const isFragment = (packet.readUInt16BE(AT.fragment) & 0x3fff) !== 0
  return isFragment || at < PACKET_BYTES_MIN || at + (isTcp(packet) ? 20 : 8) > packet.length ? null : at
}
