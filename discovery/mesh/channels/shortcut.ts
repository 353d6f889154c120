import type { Socket } from 'node:net'
import { type MessageStream, type Stream, StreamMessageEvent, type StreamMuxer } from '@libp2p/interface'
import { type FieldTypes, withPrivateFields } from '../private-fields.ts'
import { hookStreams, type MuxerInit } from './stream-hook.ts'

type Bytes = Parameters<MessageStream['send']>[0]

// These interfaces name members that libp2p keeps to itself. The tables below them must list each one.
interface Layer extends MessageStream {
  readonly readStatus: string
  readonly writeStatus: string
  readonly remoteWriteStatus: string
  readonly sendingData: boolean
  onData(data: Bytes): void
  onMuxerNeedsDrain(): void
}

interface Decoding {
  /** Holds the beginning of a packet or frame whose end has not arrived. */
  readonly decoder: { readonly buffer: Bytes }
}

interface Tcp extends Layer {
  readonly socket: Socket
}

interface Noise extends Layer, Decoding {
  readonly stream: MessageStream
  readonly handshake: {
    encrypt(plain: Uint8Array): Uint8Array
    decrypt(sealed: Uint8Array, into: Uint8Array): Uint8Array
  }
}

interface YamuxStream extends Layer {
  readonly streamId: number
  readonly state: number
  sendWindowCapacity: number
  recvWindowCapacity: number
  sendWindowUpdate(): void
}

interface Yamux extends Decoding {
  readonly streams: readonly YamuxStream[]
}

const LAYER: FieldTypes = {
  readStatus: 'string',
  writeStatus: 'string',
  remoteWriteStatus: 'string',
  sendingData: 'boolean',
  onData: 'function',
  onMuxerNeedsDrain: 'function',
}
const DECODING: FieldTypes = { 'decoder.buffer.byteLength': 'number' }
const TCP: FieldTypes = { ...LAYER, socket: 'object' }
const NOISE: FieldTypes = {
  ...LAYER,
  ...DECODING,
  stream: 'object',
  'handshake.encrypt': 'function',
  'handshake.decrypt': 'function',
}
const YAMUX_STREAM: FieldTypes = {
  ...LAYER,
  streamId: 'number',
  state: 'number',
  sendWindowCapacity: 'number',
  recvWindowCapacity: 'number',
  sendWindowUpdate: 'function',
}

const LENGTH_BYTES = 2
const TAG_BYTES = 16
/** Version, type and flags, which are all 0 for plain data; the id of the stream; the length. Each has four bytes. */
const HEADER_BYTES = 12
const DATA_BYTES_MAX = 0xffff - TAG_BYTES - HEADER_BYTES
const ESTABLISHED = 3

/**
 * A muxer whose streams take the {@link Shortcut}. It must be yamux, on noise over TCP. A connection or a stream fails with
 * MeshError `MSH_LIBRARY` if one of these lacks a field for this.
 */
export function withShortcut(make: MuxerInit): MuxerInit {
  return hookStreams(make, (connection, muxer) => {
    const shortcut = new Shortcut(connection, muxer)
    return (stream) => shortcut.add(stream)
  })
}

/**
 * Passes data straight between a yamux stream and the socket. TCP, noise and yamux each queue what they get in a list of buffers and
 * announce it with events, which costs a small message more than its encryption does.
 *
 * The bytes on the wire stay the same, and noise keeps its keys and nonces. The shortcut is only taken while no layer holds
 * anything back, so nothing is overtaken. All else goes through the libraries: opening, closing, full windows and split packets.
 */
class Shortcut {
  readonly #tcp: Tcp
  readonly #noise: Noise
  readonly #yamux: Yamux

  /** Takes over what a connection receives. */
  constructor(connection: MessageStream, muxer: StreamMuxer) {
    this.#noise = withPrivateFields('@libp2p/noise', connection, NOISE)
    this.#tcp = withPrivateFields('@libp2p/utils', this.#noise.stream, TCP)
    this.#yamux = withPrivateFields('@libp2p/yamux', muxer, DECODING)
    const receive = this.#tcp.onData.bind(this.#tcp)
    this.#tcp.onData = (chunk: Buffer) => {
      try {
        const taken = this.#receive(chunk)
        if (taken < chunk.length) receive(chunk.subarray(taken))
      } catch (error) {
        connection.abort(error as Error)
      }
    }
  }

  /** Takes over what a stream of this connection sends. */
  add(made: Stream): void {
    const stream = withPrivateFields<YamuxStream>('@libp2p/yamux', made, YAMUX_STREAM)
    const send = stream.send.bind(stream)
    stream.send = (data) => (this.#maySend(stream, data) ? this.#send(stream, data.subarray()) : send(data))
  }

  #maySend(stream: YamuxStream, { byteLength }: Bytes): boolean {
    const fits = byteLength > 0 && byteLength <= DATA_BYTES_MAX && byteLength < stream.sendWindowCapacity
    return fits && stream.state === ESTABLISHED && writes(stream) && writes(this.#noise) && writes(this.#tcp)
  }

  #send(stream: YamuxStream, data: Uint8Array): boolean {
    const packet = Buffer.allocUnsafe(LENGTH_BYTES + HEADER_BYTES + data.length + TAG_BYTES)
    packet.writeUInt16BE(packet.length - LENGTH_BYTES, 0)
    packet.writeUInt32BE(0, LENGTH_BYTES)
    packet.writeUInt32BE(stream.streamId, LENGTH_BYTES + 4)
    packet.writeUInt32BE(data.length, LENGTH_BYTES + 8)
    packet.set(data, LENGTH_BYTES + HEADER_BYTES)
    try {
      packet.set(this.#noise.handshake.encrypt(packet.subarray(LENGTH_BYTES, -TAG_BYTES)), LENGTH_BYTES)
    } catch (error) {
      // The nonces are used up.
      this.#noise.abort(error as Error)
      throw error
    }
    stream.sendWindowCapacity -= data.length
    if (this.#tcp.socket.write(packet)) return true
    // The socket's `drain` passes through all layers and frees them again.
    for (const layer of [this.#tcp, this.#noise, ...this.#yamux.streams]) layer.onMuxerNeedsDrain()
    return false
  }

  /** Handles the whole packets at the start of a chunk, and answers their size. @throws Error if one is not authentic */
  #receive(chunk: Buffer): number {
    const noise = this.#noise
    let at = 0
    while (at + LENGTH_BYTES < chunk.length && reads(this.#tcp) && noise.decoder.buffer.byteLength === 0) {
      const start = at + LENGTH_BYTES
      const end = start + chunk.readUInt16BE(at)
      if (end > chunk.length || end - start <= TAG_BYTES) break
      const plain = noise.handshake.decrypt(
        chunk.subarray(start, end),
        chunk.subarray(start, end - TAG_BYTES),
      )
      if (!this.#deliver(plain as Buffer)) noise.onData(plain)
      at = end
    }
    return at
  }

  /** False unless the packet is exactly one frame of plain data, for a stream that waits for it. */
  #deliver(frame: Buffer): boolean {
    const length = frame.length - HEADER_BYTES
    if (length <= 0 || !reads(this.#noise) || this.#yamux.decoder.buffer.byteLength > 0) return false
    if (frame.readUInt32BE(0) !== 0 || frame.readUInt32BE(8) !== length) return false
    const id = frame.readUInt32BE(4)
    const stream = this.#yamux.streams.find(({ streamId }) => streamId === id)
    if (stream === undefined || !reads(stream) || length > stream.recvWindowCapacity) return false
    if (stream.listenerCount('message') === 0) return false
    stream.recvWindowCapacity -= length
    stream.dispatchEvent(
      new StreamMessageEvent(new Uint8Array(frame.buffer, frame.byteOffset + HEADER_BYTES, length)),
    )
    stream.sendWindowUpdate()
    return true
  }
}

function writes(layer: Layer): boolean {
  return (
    layer.writeStatus === 'writable' &&
    !layer.writableNeedsDrain &&
    !layer.sendingData &&
    layer.writeBufferLength === 0
  )
}

function reads(layer: Layer): boolean {
  return (
    layer.readStatus === 'readable' && layer.remoteWriteStatus === 'writable' && layer.readBufferLength === 0
  )
}
