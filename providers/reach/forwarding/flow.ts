import type { TrafficUsage } from '../usage.ts'
import type { DatagramEnd, DatagramSink } from './datagrams.ts'

type Direction = keyof TrafficUsage['bytes']

/** What a flow needs of the table that bounds it. */
export interface FlowKeeper {
  /** Notes that a flow has received a datagram. Returns whether the agent has room to hold it. */
  received(flow: Flow, bytes: number): boolean
  forget(flow: Flow): void
}

/** A direction that holds this much drops further datagrams. It takes a burst, such as a key frame of a video. */
const HELD_BYTES_MAX = 128 * 1024
/** What a waiting datagram costs besides its data. Without it, empty datagrams would have no bound. */
const DATAGRAM_COST = 512

/** The datagrams between one address and port of a client and one container. A flow drops what it cannot send soon. */
export class Flow {
  /** The client has sent again after an answer, which a client with a single question does not. */
  isConversation = false
  readonly #client: DatagramSink
  readonly #keeper: FlowKeeper
  readonly #usage: TrafficUsage
  readonly #heldBytes = { to_service: 0, from_service: 0 }
  /** The datagrams that have arrived before `join`. */
  readonly #early: Parameters<DatagramSink['send']>[] = []
  #service: DatagramSink = {
    send: (...sending) => void this.#early.push(sending),
    abort: () => {
      this.#usage.datagrams.dropped += this.#early.splice(0).length
    },
  }
  #isAnswered = false
  #isClosed = false

  constructor(client: DatagramSink, keeper: FlowKeeper, usage: TrafficUsage) {
    this.#client = client
    this.#keeper = keeper
    this.#usage = usage
  }

  /** Takes a datagram of the client. */
  receive(datagram: Buffer): void {
    this.isConversation = this.#isAnswered
    this.#pass(datagram, this.#service, 'to_service')
  }

  /** Gives the flow its way to the container, and sends the datagrams that have waited for it. */
  join(service: DatagramEnd): void {
    if (this.#isClosed) {
      service.abort()
      return
    }
    this.#service = service
    for (const sending of this.#early.splice(0)) service.send(...sending)
    const answer = (datagram: Buffer): void => {
      this.#isAnswered = true
      this.#pass(datagram, this.#client, 'from_service')
    }
    service.listen(answer, () => this.close())
  }

  /** Ends the flow at both agents. The next datagram of the client begins a new one. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#usage.datagramBytes -= this.#heldBytes.to_service + this.#heldBytes.from_service
    this.#keeper.forget(this)
    this.#client.abort()
    this.#service.abort()
  }

  #pass(datagram: Buffer, to: DatagramSink, direction: Direction): void {
    if (this.#isClosed) return
    const { datagrams, bytes } = this.#usage
    const { length } = datagram
    if (!this.#keeper.received(this, length) || this.#heldBytes[direction] >= HELD_BYTES_MAX) {
      datagrams.dropped++
      return
    }
    this.#hold(direction, length + DATAGRAM_COST)
    to.send(datagram, (error) => {
      if (!this.#isClosed) this.#hold(direction, -length - DATAGRAM_COST)
      datagrams[error ? 'dropped' : 'carried']++
      if (!error) bytes[direction] += length
    })
  }

  #hold(direction: Direction, bytes: number): void {
    this.#heldBytes[direction] += bytes
    this.#usage.datagramBytes += bytes
  }
}
