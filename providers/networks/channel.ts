import type { Socket } from 'node:net'
import { countGarbage } from '../../runtime/garbage.ts'
import { parseJson } from '../../runtime/json.ts'
import { PACKET_BYTES_MAX, PACKET_BYTES_MIN } from './packet.ts'
import { PacketQueue } from './packet-queue.ts'

/** How often the owner of a channel calls `tick`. */
export const TICK_MS = 500
/** Silence is counted in ticks, so that a process that was stalled itself does not blame the other end. */
const SILENT_TICKS = { unresponsive: 4, dead: 20 }
/** A message begins with a byte for its kind and three bytes for its whole length. Unknown kinds are ignored. */
const HEAD_BYTES = 4
const KINDS = { heartbeat: 0, packet: 1, state: 2 } as const
const HEARTBEAT = Buffer.from([KINDS.heartbeat, 0, 0, HEAD_BYTES])

interface ChannelListeners {
  readonly onPacket: (packet: Buffer) => void
  /** Receives what the other end has published. */
  readonly onState?: (state: unknown) => void
  /** Called when `isResponsive` has changed. */
  readonly onChange?: () => void
  readonly onDrop?: () => void
}

/** Carries packets and a JSON state between a link and its agent, or between two agents. It outlasts its sockets. */
export class Channel {
  readonly #with: ChannelListeners
  readonly #queue: PacketQueue
  #socket: Socket | null = null
  #state: Buffer | null = null
  #sentState: Buffer | null = null
  #silentTicks = 0
  #isResponsive = false
  #hasState = false

  constructor(listeners: ChannelListeners) {
    this.#with = listeners
    this.#queue = new PacketQueue(() => listeners.onDrop?.())
  }

  get isConnected(): boolean {
    return this.#socket !== null
  }

  /** Whether the other end has sent something in the last two seconds. */
  get isResponsive(): boolean {
    return this.#isResponsive
  }

  /** Whether the other end has published a state on this socket. An earlier state may be from before its reboot. */
  get hasState(): boolean {
    return this.#hasState
  }

  /** Continues on a connected socket, and destroys the previous one. */
  attach(socket: Socket): void {
    this.close()
    this.#socket = socket
    this.#sentState = null
    this.#silentTicks = 0
    socket
      .setNoDelay(true)
      .on('data', this.#readerOf(socket))
      .on('drain', () => this.#flush())
      .on('error', () => socket.destroy())
      .on('end', () => socket.destroy())
      .on('close', () => this.#socket === socket && this.close())
      .write(HEARTBEAT)
    this.#flush()
  }

  /** Destroys the socket. Packets wait for the next one. */
  close(): void {
    this.#socket?.destroy()
    this.#socket = null
    this.#hasState = false
    this.#setResponsive(false)
  }

  /** Sends, queues or drops a packet. The caller must not change it afterwards. */
  send(packet: Buffer): void {
    withHead(KINDS.packet, packet)
    if (this.#socket?.writable && !this.#socket.writableNeedDrain) writeBatched(this.#socket, packet)
    else this.#queue.add(packet, performance.now())
  }

  /** Sends a state if it has changed, and again on each new socket. */
  publish(state: object): void {
    const message = withHead(KINDS.state, Buffer.from(' '.repeat(HEAD_BYTES) + JSON.stringify(state)))
    if (this.#state?.equals(message)) return
    this.#state = message
    this.#flush()
  }

  /** Sends a heartbeat, and gives up a socket that has been silent for ten seconds. */
  tick(): void {
    this.#silentTicks += 1
    if (this.#silentTicks > SILENT_TICKS.unresponsive) this.#setResponsive(false)
    if (this.#silentTicks > SILENT_TICKS.dead) this.close()
    if (this.#socket?.writableLength === 0) this.#socket.write(HEARTBEAT)
  }

  #flush(): void {
    while (this.#socket?.writable && !this.#socket.writableNeedDrain) {
      const message = this.#sentState === this.#state ? this.#queue.take(performance.now()) : this.#state
      if (message === null) return
      this.#sentState = this.#state
      this.#socket.write(message)
    }
  }

  /** Returns the function that cuts the bytes of a socket into messages. It copies only messages that span several chunks. */
  #readerOf(socket: Socket): (chunk: Buffer) => void {
    let parts: Buffer[] = []
    let bytes = 0
    return (chunk) => {
      countGarbage(chunk.length)
      let rest = chunk
      if (bytes > 0 && bytes < HEAD_BYTES) [rest, parts, bytes] = [Buffer.concat([...parts, chunk]), [], 0]
      while (bytes + rest.length >= HEAD_BYTES) {
        const length = (parts[0] ?? rest).readUIntBE(1, 3)
        if (length < HEAD_BYTES) return void socket.destroy()
        if (bytes + rest.length < length) break
        const last = rest.subarray(0, length - bytes)
        // The joined copy is garbage too. Uncounted, it makes V8 go through the whole heap of the agent.
        if (bytes > 0) countGarbage(length)
        this.#receive(bytes === 0 ? last : Buffer.concat([...parts, last]))
        rest = rest.subarray(last.length)
        parts = []
        bytes = 0
      }
      if (rest.length > 0) parts.push(rest)
      bytes += rest.length
      this.#silentTicks = 0
      this.#setResponsive(this.isConnected)
    }
  }

  #receive(message: Buffer): void {
    const isPacketSize = message.length >= PACKET_BYTES_MIN && message.length <= PACKET_BYTES_MAX
    if (message[0] === KINDS.packet && isPacketSize) this.#with.onPacket(message)
    else if (message[0] === KINDS.state) {
      this.#hasState = true
      this.#with.onState?.(parseJson(message.toString('utf8', HEAD_BYTES)))
    }
  }

  #setResponsive(isResponsive: boolean): void {
    if (this.#isResponsive === isResponsive) return
    this.#isResponsive = isResponsive
    this.#with.onChange?.()
  }
}

/** Joins the small packets of one turn of the event loop, since each write costs a system call and wakes the other end. */
function writeBatched(socket: Socket, packet: Buffer): void {
  if (socket.writableCorked === 0) {
    socket.cork()
    setImmediate(() => socket.uncork())
  }
  if (!socket.write(packet)) socket.uncork()
}

function withHead(kind: number, message: Buffer): Buffer {
  message[0] = kind
  message.writeUIntBE(message.length, 1, 3)
  return message
}
