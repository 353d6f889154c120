import type { Connection, Stream } from '@libp2p/interface'
import { asError } from '../../../runtime/errors.ts'
import type { MeshLimits } from '../limits.ts'
import type { MeshMetrics } from '../metrics.ts'
import type { FrameQueue } from './frame-queue.ts'
import { encodeFrame, FRAME, type Frame, FrameDecoder } from './frames.ts'
import type { KeepAlive } from './keep-alive.ts'
import { StreamWriter } from './stream-writer.ts'

interface LinkStreamCollaborators {
  readonly stream: Stream
  readonly connection: Connection
  readonly keepAlive: KeepAlive
  /** Holds the frames to write. */
  readonly queue: FrameQueue
  readonly metrics: MeshMetrics
  readonly now: () => number
  readonly onFrame: (frame: Frame) => void
  readonly onClose: () => void
}

const PINGS = 0xffff_ffff

/**
 * One stream of an outbound link, from its opening to its end. When halted, it takes no more frames and reports when the
 * other end has handled all it was sent. After that, frames sent on another stream cannot overtake them.
 */
export class LinkStream {
  readonly connection: Connection
  readonly #stream: Stream
  readonly #writer: StreamWriter
  readonly #keepAlive: KeepAlive
  readonly #metrics: MeshMetrics
  readonly #now: () => number
  #halted = false
  #lastPing = 0
  /** Called when this ping is answered. The other end answers a ping after it has handled everything sent before it. */
  #handled: { readonly ping: number; readonly onHandled: () => void } | undefined

  constructor(options: { readonly limits: MeshLimits }, collaborators: LinkStreamCollaborators) {
    const { stream, queue, metrics, now, onFrame, onClose } = collaborators
    const { frameBytesMax } = options.limits
    this.connection = collaborators.connection
    this.#stream = stream
    this.#metrics = metrics
    this.#now = now
    this.#writer = new StreamWriter({ stream, queue, metrics })
    this.#keepAlive = collaborators.keepAlive
    // The peer has just agreed to open the stream.
    this.#keepAlive.heard(now())
    const decoder = new FrameDecoder({ payloadBytesMax: frameBytesMax })
    stream.addEventListener('message', ({ data }) => {
      this.#keepAlive.heard(now())
      try {
        for (const chunk of data instanceof Uint8Array ? [data] : data) {
          for (const frame of decoder.push(chunk)) this.#receive(frame, onFrame)
        }
      } catch (error) {
        this.abort(asError(error))
      }
    })
    stream.addEventListener('remoteCloseWrite', () => this.abort(new Error('the peer closed the channel')))
    stream.addEventListener('close', onClose)
  }

  /** Whether the stream has stopped taking frames from the queue. */
  get halted(): boolean {
    return this.#halted
  }

  /** Writes what is queued, at the end of this turn. */
  schedule(): void {
    if (!this.#halted) this.#writer.schedule()
  }

  /** Writes a frame at once, past the queue. */
  write(bytes: Uint8Array): void {
    if (this.#stream.writeStatus !== 'writable') return
    this.#metrics.frames.out += 1
    try {
      this.#stream.send(bytes)
    } catch {
      // The stream is broken and says so with its `close` event.
    }
  }

  /** Takes no more frames, and calls `onHandled` when the other end has handled all it was sent, unless the stream ends first. */
  halt(onHandled: () => void): void {
    this.#halted = true
    this.#writer.stop()
    this.#ping()
    this.#handled = { ping: this.#lastPing, onHandled }
  }

  /** Pings a silent peer, or ends the connection if it has not answered. */
  tick(): void {
    const verdict = this.#keepAlive.check(this.#now())
    // Repeated while `halt` waits: the other end drops a pong when its queue is full.
    if (verdict === 'ping' || this.#handled !== undefined) this.#ping()
    if (verdict === 'dead') this.connection.abort(new Error('the peer gives no sign of life'))
  }

  abort(cause: Error): void {
    this.#stream.abort(cause)
  }

  #ping(): void {
    this.#lastPing = (this.#lastPing + 1) % PINGS
    this.write(encodeFrame(FRAME.ping, this.#lastPing))
  }

  #receive(frame: Frame, onFrame: (frame: Frame) => void): void {
    this.#metrics.frames.in += 1
    if (frame.kind !== FRAME.pong) {
      onFrame(frame)
      return
    }
    const handled = this.#handled
    if (handled === undefined || frame.id < handled.ping) return
    this.#handled = undefined
    handled.onHandled()
  }
}
