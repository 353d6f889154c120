import { Socket, type SocketConstructorOpts } from 'node:net'
import { countGarbage } from '../../../runtime/garbage.ts'
import { AT, PACKET_BYTES_MAX } from '../packet.ts'

/* From the headers of Linux. They are the same on x64 and arm64, which are both little-endian. */
const AF_UNIX = 1
const AF_PACKET = 17
const SOCK_STREAM = 1
const SOCK_RAW = 3
const SOCK_NONBLOCK = 0o4000
const SOL_SOCKET = 1
const SO_SNDBUF = 7
const SO_RCVBUF = 8
const SOL_PACKET = 263
const PACKET_VNET_HDR = 15
const ETH_P_ALL = 3

/** The kernel lowers this to `net.core.rmem_max` and `wmem_max`. */
const BUFFER_BYTES = 4 * 2 ** 20

/**
 * Receives all frames of a network interface, in the layout of `../packet.ts`. Returns the function that sends a frame, or drops it
 * if the kernel refuses. A later error of the socket ends the process.
 * @throws Error without the capability NET_RAW
 */
export function openPacketSocket(
  device: string,
  onPacket: (packet: Buffer) => void,
): (packet: Buffer) => void {
  const { functions: libc } = process.getBuiltinModule('node:ffi').dlopen('libc.so.6', {
    socket: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
    setsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'u32'], return: 'i32' },
    bind: { arguments: ['i32', 'pointer', 'u32'], return: 'i32' },
    if_nametoindex: { arguments: ['string'], return: 'u32' },
    dup2: { arguments: ['i32', 'i32'], return: 'i32' },
    write: { arguments: ['i32', 'pointer', 'u64'], return: 'i64' },
  })
  const fd = checked('open', libc.socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0))
  const set = (level: number, option: number, value: number): number =>
    checked('configure', libc.setsockopt(fd, level, option, Int32Array.of(value), 4))
  set(SOL_PACKET, PACKET_VNET_HDR, 1)
  set(SOL_SOCKET, SO_RCVBUF, BUFFER_BYTES)
  set(SOL_SOCKET, SO_SNDBUF, BUFFER_BYTES)
  const address = Buffer.alloc(20)
  address.writeUInt16LE(AF_PACKET, 0)
  address.writeUInt16BE(ETH_P_ALL, 2)
  address.writeUInt32LE(libc.if_nametoindex(device), 4)
  checked('bind', libc.bind(fd, address, address.length))

  const received = Buffer.alloc(PACKET_BYTES_MAX)
  const callback = (bytes: number): boolean => {
    countGarbage(bytes)
    onPacket(Buffer.from(received.subarray(0, AT.virtio + bytes)))
    return true
  }
  // Node refuses to wrap a packet socket. So it gets a Unix socket, whose descriptor is replaced before the event loop first polls it.
  const polled = checked('poll', libc.socket(AF_UNIX, SOCK_STREAM, 0))
  const onread = { buffer: received.subarray(AT.virtio), callback }
  new Socket({ fd: polled, readable: true, writable: false, onread } as SocketConstructorOpts).resume()
  checked('poll', libc.dup2(fd, polled))
  return (packet) => void libc.write(fd, packet.subarray(AT.virtio), BigInt(packet.length - AT.virtio))
}

function checked(verb: string, result: number): number {
  if (result < 0) throw new Error(`cannot ${verb} a packet socket`)
  return result
}
