import type { Duplex } from 'node:stream'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import { codeOf, REACH_CODES, ReachError } from '../errors.ts'
import type { ReachMetrics } from '../metrics.ts'
import type { TrafficUsage } from '../usage.ts'
import { FRAME, FrameReader, frameHeader } from './frames.ts'
import { InFlight } from './in-flight.ts'
import { CarriedStream, type StreamCarrier } from './stream.ts'
import { FairQueue } from './turns.ts'

/** Answers a request for a stream. It resolves with what takes the stream once the caller has been told, or rejects with a ReachError. */
export type StreamOpener = (request: unknown, stream: CarriedStream) => Promise<() => void>

interface CarrierCollaborators {
  readonly clock: Timers
  readonly usage: TrafficUsage
  readonly metrics: ReachMetrics
  /** Only the owner's end has one. */
  readonly onOpen?: StreamOpener
}

/** Each end pings at this interval while it hears nothing, which also keeps the mapping of a NAT router. */
const TICK_MS = 5_000
const SILENT_MS_MAX = 15_000
/** The caller closes a carrier that has had no stream for this long. */
const IDLE_MS = 5 * 60_000
/** With more unsent bytes, streams take turns. */
const QUEUED_BYTES_MAX = 256 * 1024
/** Answers and pongs wait for no turn. So many of them mean that the other end asks and does not read. */
const UNREAD_BYTES_MAX = 2 * 1024 * 1024
const STREAM_ID_MAX = 2 ** 32 - 1

/**
 * Many streams over one connection between two agents. Only the caller opens streams. The carrier always reads, whatever its
 * streams do: if it paused for one slow reader, two ends that both send could wait for each other for ever.
 */
export class Carrier implements StreamCarrier {
  /** Resolves when the connection has ended, and all streams with it. */
  readonly closed: Promise<void>
  readonly #socket: Duplex
  readonly #with: CarrierCollaborators
  readonly #streams = new Map<number, CarriedStream>()
  readonly #answers = new Map<number, (answer: number) => void>()
  readonly #turns = new FairQueue()
  readonly #inFlight: InFlight
  #lastId = 0
  #hasHeard = false
  #askedAtMs: number | null = null
  #usedAtMs: number
  #isRetired = false
  #timer: Timer

  constructor(socket: Duplex, collaborators: CarrierCollaborators) {
    const { clock, metrics } = collaborators
    this.#socket = socket
    this.#with = collaborators
    this.#inFlight = new InFlight(clock)
    this.#usedAtMs = clock.now()
    this.#timer = clock.after(TICK_MS, () => this.#tick())
    metrics.carriers.inc()
    const reader = new FrameReader({
      data: (id, piece, isFirst) => this.#streams.get(id)?.takeData(piece, isFirst),
      control: (type, id, payload) => this.#control(type, id, payload),
    })
    socket.on('data', (chunk: Buffer) => {
      this.#hasHeard = true
      this.#askedAtMs = null
      try {
        reader.read(chunk)
      } catch {
        socket.destroy()
      }
    })
    socket.on('drain', () => this.#drained())
    for (const event of ['end', 'error']) socket.on(event, () => socket.destroy())
    this.closed = new Promise<void>((resolve) => socket.once('close', resolve)).then(() => {
      this.#timer.cancel()
      metrics.carriers.dec()
      for (const stream of this.#streams.values()) stream.takeLoss()
    })
    socket.resume()
  }

  /** For how long a request or a ping has been without any byte in return; 0 if none is. */
  get silentMs(): number {
    return this.#askedAtMs === null ? 0 : this.#with.clock.now() - this.#askedAtMs
  }

  /** False once it takes no new streams. */
  get isOpen(): boolean {
    return !this.#isRetired && !this.#socket.destroyed && this.#lastId < STREAM_ID_MAX
  }

  get frameBytes(): number {
    return this.#inFlight.frameBytes(this.#turns.waiting)
  }

  /** Asks the owner for a stream. @throws ReachError with the owner's answer, or `RCH_UNREACHABLE`; the reason of the signal */
  async open(request: unknown, signal: AbortSignal): Promise<CarriedStream> {
    signal.throwIfAborted()
    if (!this.isOpen) throw new ReachError('RCH_UNREACHABLE', 'the connection to its agent has ended')
    const stream = this.#add(++this.#lastId)
    const abort = (): void => void stream.destroy()
    signal.addEventListener('abort', abort)
    const answer = await new Promise<number | null>((resolve) => {
      this.#answers.set(stream.id, resolve)
      stream.once('close', () => resolve(null))
      this.#ask(FRAME.open, stream.id, Buffer.from(JSON.stringify(request)))
    })
    signal.removeEventListener('abort', abort)
    if (answer === 0) return stream
    stream.takeReset()
    signal.throwIfAborted()
    if (answer === null) throw new ReachError('RCH_UNREACHABLE', 'the connection to its agent has ended')
    const code = REACH_CODES[answer - 1] ?? 'RCH_REFUSED'
    throw new ReachError(code, `its agent answers ${code.replace('RCH_', '').toLowerCase()}`)
  }

  /** Takes no new streams, and closes after the last one. */
  retire(): void {
    this.#isRetired = true
    if (this.#streams.size === 0) this.#socket.end()
  }

  /** Resets all streams. */
  destroy(): void {
    this.#socket.destroy()
  }

  send(type: number, stream: number, payload?: Buffer): void {
    const socket = this.#socket
    if (!socket.writable) return
    const header = frameHeader(type, stream, payload?.length ?? 0)
    socket.cork()
    socket.write(header)
    if (payload !== undefined) socket.write(payload)
    if (type === FRAME.ping) this.#inFlight.pinged()
    if (type === FRAME.data) this.#count(stream, payload?.length ?? 0)
    socket.uncork()
    if (socket.writableLength > UNREAD_BYTES_MAX) this.destroy()
  }

  whenFree(stream: number, next: () => void): void {
    if (this.#turns.waiting === 0 && this.#hasRoom()) next()
    else this.#turns.wait(stream, next)
  }

  forget(stream: number): void {
    this.#streams.delete(stream)
    this.#answers.delete(stream)
    this.#turns.forget(stream)
    this.#usedAtMs = this.#with.clock.now()
    if (this.#isRetired) this.retire()
  }

  #hasRoom(): boolean {
    const socket = this.#socket
    return this.#inFlight.hasRoom && (socket.writableLength < QUEUED_BYTES_MAX || !socket.writableNeedDrain)
  }

  #count(stream: number, bytes: number): void {
    this.#turns.count(stream, bytes)
    this.#inFlight.count(bytes)
    if (this.#inFlight.needsPing) this.send(FRAME.ping, 0)
  }

  #ponged(): void {
    this.#inFlight.ponged()
    if (this.#inFlight.needsPing) this.send(FRAME.ping, 0)
    this.#drained()
  }

  #drained(): void {
    while (this.#turns.waiting > 0 && this.#hasRoom()) this.#turns.next()
  }

  #ask(type: number, stream: number, payload?: Buffer): void {
    this.#askedAtMs ??= this.#with.clock.now()
    this.send(type, stream, payload)
  }

  #add(id: number): CarriedStream {
    const stream = new CarriedStream(id, this, this.#with.usage)
    this.#streams.set(id, stream)
    return stream
  }

  /** @throws for a payload that is wrong, which ends the carrier */
  #control(type: number, id: number, payload: Buffer): void {
    const stream = this.#streams.get(id)
    if (type === FRAME.open) this.#accept(id, JSON.parse(payload.toString()))
    else if (type === FRAME.answer) this.#answers.get(id)?.(payload.readUInt8())
    else if (type === FRAME.fin) stream?.takeFin()
    else if (type === FRAME.reset) stream?.takeReset()
    else if (type === FRAME.credit) stream?.takeCredit(payload.readUInt32BE())
    else if (type === FRAME.ping) this.send(FRAME.pong, 0)
    else if (type === FRAME.pong) this.#ponged()
  }

  #accept(id: number, request: unknown): void {
    const { onOpen } = this.#with
    if (onOpen === undefined || id <= this.#lastId) throw new RangeError(`stream ${id} may not be opened`)
    this.#lastId = id
    const stream = this.#add(id)
    onOpen(request, stream).then(
      (begin) => {
        this.send(FRAME.answer, id, Buffer.of(0))
        begin()
      },
      (error: unknown) => {
        this.send(FRAME.answer, id, Buffer.of(REACH_CODES.indexOf(codeOf(error)) + 1))
        stream.takeReset()
      },
    )
  }

  #tick(): void {
    const { clock, onOpen } = this.#with
    if (this.silentMs >= SILENT_MS_MAX) this.destroy()
    if (onOpen === undefined && this.#streams.size === 0 && clock.now() - this.#usedAtMs >= IDLE_MS)
      this.retire()
    if (!this.#hasHeard) this.#ask(FRAME.ping, 0)
    this.#hasHeard = false
    this.#timer = clock.after(TICK_MS, () => this.#tick())
  }
}
