import { createSocket, type RemoteInfo, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import type { Duplex } from 'node:stream'
import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { ReachError } from '../errors.ts'

/** Where a flow sends the datagrams of one direction. */
export interface DatagramSink {
  /** Calls `done` when the datagram has left, or with an error if it was dropped. After `abort`, it may never call. */
  send(datagram: Buffer, done: (error?: unknown) => void): void
  abort(): void
}

/** A stream to another agent, or a socket to a program. */
export interface DatagramEnd extends DatagramSink {
  listen(onDatagram: (datagram: Buffer) => void, onClose: () => void): void
}

const LENGTH_BYTES = 2
/** Node queues without a bound what the kernel does not take, and the queue of a shared socket outlives its flows. */
const UNSENT_DATAGRAMS_MAX = 64

/** Returns a datagram as it travels in a stream: its length in two bytes of network order, and then its data. */
export function framed(datagram: Buffer): Buffer {
  // A slice of Node's pool would keep the whole pool in memory while it waits.
  const frame = Buffer.allocUnsafeSlow(LENGTH_BYTES + datagram.length)
  datagram.copy(frame, frame.writeUInt16BE(datagram.length))
  return frame
}

/** Returns a function that cuts the chunks of a stream into datagrams. It keeps less than one datagram between two calls. */
export function datagramReader(onDatagram: (datagram: Buffer) => void): (chunk: Buffer) => void {
  let rest: Buffer | null = null
  return (chunk) => {
    let bytes = rest === null ? chunk : Buffer.concat([rest, chunk])
    while (bytes.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + bytes.readUInt16BE()
      if (end > bytes.length) break
      onDatagram(bytes.subarray(LENGTH_BYTES, end))
      bytes = bytes.subarray(end)
    }
    rest = bytes.length === 0 ? null : bytes
  }
}

/** Sends and receives datagrams through a stream of a carrier. */
export function streamEnd(stream: Duplex): DatagramEnd {
  return {
    send: (datagram, done) => void stream.write(framed(datagram), done),
    abort: () => void stream.destroy(),
    listen(onDatagram, onClose) {
      if (stream.destroyed) onClose()
      else stream.on('data', datagramReader(onDatagram)).on('end', onClose).on('close', onClose)
    },
  }
}

/** Opens a socket that exchanges datagrams only with the program at `place`. @throws ReachError `RCH_UNREACHABLE` */
export async function programEnd(place: HostPort): Promise<DatagramEnd> {
  // A program that does not listen yet causes an error for each datagram, and the same socket works once it does.
  const socket = createSocket(isIPv6(place.host) ? 'udp6' : 'udp4').on('error', () => {})
  try {
    socket.connect(place.port, place.host)
    await once(socket, 'connect')
  } catch (cause) {
    socket.close()
    throw new ReachError('RCH_UNREACHABLE', `cannot send to ${formatHostPort(place)}`, { cause })
  }
  return {
    send: (datagram, done) => socket.send(datagram, done),
    abort: () => void socket.close(),
    listen: (onDatagram) => void socket.on('message', onDatagram),
  }
}

/** Sends answers to one client through the socket that all clients of a port share. */
export function clientSink(socket: Socket, { address, port }: RemoteInfo, abort: () => void): DatagramSink {
  return {
    abort,
    send(datagram, done) {
      try {
        if (socket.getSendQueueCount() >= UNSENT_DATAGRAMS_MAX) done('the socket is congested')
        else socket.send(datagram, port, address, done)
      } catch (error) {
        // The socket has just been closed, or the client has sent from port 0.
        done(error)
      }
    },
  }
}
