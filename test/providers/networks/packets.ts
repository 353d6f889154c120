import { PROXY_MAC } from '../../../providers/networks/link/bridge-port.ts'
import { resetOf, TCP_AT, TCP_FLAGS } from '../../../providers/networks/link/headers.ts'
import { AT, PACKET_BYTES_MIN, sourceOf, targetOf } from '../../../providers/networks/packet.ts'
import { toNumber, toText } from '../../../runtime/ipv4-subnets.ts'

/** Builds a TCP segment between two `ADDRESS:PORT`, with the sequence number 100, that acknowledges 500. */
export function segment(from: string, to: string, flags: number = TCP_FLAGS.ack, payloadBytes = 0): Buffer {
  const portOf = (end: string): number => Number(end.split(':')[1] ?? 1)
  const ends = {
    remote: toNumber(from),
    remotePort: portOf(from),
    local: toNumber(to),
    localPort: portOf(to),
  }
  const packet = Buffer.concat([
    resetOf({ ...ends, acknowledged: 100, sequence: 499 }),
    Buffer.alloc(payloadBytes, 7),
  ])
  packet.writeUIntBE(PROXY_MAC, AT.targetMac, 6)
  packet[PACKET_BYTES_MIN + TCP_AT.flags] = flags
  return packet
}

export function wayOf(packet: Buffer): string {
  return `${toText(sourceOf(packet))} > ${toText(targetOf(packet))}`
}
