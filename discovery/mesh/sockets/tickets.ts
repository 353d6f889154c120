import type { Socket } from 'node:net'
import { MeshError } from '../errors.ts'
import type { Redeem } from '../transport/socket-connection.ts'
import type { TicketHandler } from '../types.ts'

const EXPECTED_MAX = 256

/** The TCP connections that members have announced and that have not arrived yet. */
export class Tickets {
  readonly #expected = new Map<string, (socket: Socket) => void>()
  readonly #handlers: TicketHandler[] = []

  /**
   * Waits for the connection with this ticket until the signal aborts. It arrives paused.
   * @throws MeshError `MSH_FULL`, at once. The promise rejects with the reason of the signal.
   */
  expect(ticket: string, signal: AbortSignal): Promise<Socket> {
    signal.throwIfAborted()
    if (this.#expected.size >= EXPECTED_MAX || this.#expected.has(ticket))
      throw new MeshError('MSH_FULL', `${EXPECTED_MAX} sockets are being opened already`)
    const { promise, resolve, reject } = Promise.withResolvers<Socket>()
    const giveUp = (): void => {
      this.#expected.delete(ticket)
      reject(signal.reason)
    }
    signal.addEventListener('abort', giveUp, { once: true })
    this.#expected.set(ticket, (socket) => {
      signal.removeEventListener('abort', giveUp)
      resolve(socket)
    })
    return promise
  }

  /** Asks `handler` about each ticket that nobody has announced. See `Mesh.onTicket`. */
  onUnannounced(handler: TicketHandler): void {
    this.#handlers.push(handler)
  }

  readonly redeem: Redeem = (ticket) => {
    const take = this.#expected.get(ticket)
    this.#expected.delete(ticket)
    if (take !== undefined) return take
    const answer = this.#handlers
      .values()
      .map((handler) => handler(ticket))
      .find(Boolean)
    return answer === true ? (socket) => socket.destroy() : answer || undefined
  }
}
