import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { AbortOptions } from '@libp2p/interface'
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult,
} from '@libp2p/utils'
import { resetUnlessEnded } from '../../../runtime/reset.ts'
import { decodeTicket, PRESENTED_BYTES, TICKET_MARK } from './ticket.ts'

/** Who takes the connection with this ticket, which is then void. Undefined if nobody expects it. */
export type Redeem = (ticket: string) => ((socket: Socket) => void) | undefined

/** The multiplexer pings more often than this, so a connection that is silent for so long is dead. */
export const SILENCE_MS_MAX = 800_000

/**
 * A TCP connection as libp2p wants it. An inbound one may begin with a ticket instead: then its socket goes to whoever expects
 * that ticket, and libp2p sees a connection that ended. Until then it has the bounds of any stranger.
 */
export class SocketConnection extends AbstractMultiaddrConnection {
  /** The shortcut of the channels writes to it directly. */
  readonly socket: Socket
  #isHandedOver = false
  readonly #detach: () => void
  #redeem: Redeem | undefined
  #head = Buffer.alloc(0)

  constructor(socket: Socket, init: AbstractMultiaddrConnectionInit, redeem?: Redeem) {
    super(init)
    this.socket = socket
    this.#redeem = redeem
    const listeners = Object.entries({
      data: (data: Buffer) => this.#receive(data),
      error: (error: Error) => this.abort(error),
      timeout: () => this.abort(new Error(`it was silent for ${SILENCE_MS_MAX} ms`)),
      end: () => this.onTransportClosed(),
      close: () => this.onTransportClosed(),
      drain: () => this.safeDispatchEvent('drain'),
    })
    for (const [event, listener] of listeners) socket.on(event, listener)
    this.#detach = () => {
      for (const [event, listener] of listeners) socket.off(event, listener)
    }
    socket.setTimeout(SILENCE_MS_MAX).resume()
  }

  /** It had a valid ticket, so its end is no failed handshake. */
  get isHandedOver(): boolean {
    return this.#isHandedOver
  }

  sendData(data: Parameters<AbstractMultiaddrConnection['sendData']>[0]): SendResult {
    return {
      sentBytes: data.byteLength,
      canSendMore: !this.#isHandedOver && this.socket.write(data.subarray()),
    }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    const { socket } = this
    if (this.#isHandedOver || socket.destroyed) return
    socket.destroySoon()
    await once(socket, 'close', options)
  }

  sendReset(): void {
    if (!this.#isHandedOver) resetUnlessEnded(this.socket)
  }

  sendPause(): void {
    if (!this.#isHandedOver) this.socket.pause()
  }

  sendResume(): void {
    if (!this.#isHandedOver) this.socket.resume()
  }

  #receive(data: Buffer): void {
    if (this.#redeem === undefined || (this.#head[0] ?? data[0]) !== TICKET_MARK) {
      this.#redeem = undefined
      this.onData(data)
      return
    }
    this.#head = Buffer.concat([this.#head, data])
    if (this.#head.length < PRESENTED_BYTES) return
    const take = this.#redeem(decodeTicket(this.#head))
    if (take === undefined) this.abort(new Error('nobody expects its ticket'))
    else take(this.#release(this.socket))
  }

  #release(socket: Socket): Socket {
    socket.pause().setTimeout(0)
    this.#detach()
    if (this.#head.length > PRESENTED_BYTES) socket.unshift(this.#head.subarray(PRESENTED_BYTES))
    this.#isHandedOver = true
    this.abort(new Error('it was handed over'))
    return socket
  }
}
