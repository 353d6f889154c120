import type { Event } from './events.ts'
import type { Host } from './host.ts'
import type { Address, Network } from './network.ts'

/** So many bytes may be on their way or unread before a writer has to wait. */
const WINDOW_BYTES = 1 << 20
/** Linux repeats a lost segment after the first time, doubles that up to the second, and gives up after the third. */
const RETRY_MS = { first: 200, max: 120_000, total: 924_000 }
/** Linux gives up after nine unanswered probes, which Node sends a second apart. */
const PROBES_MS = 10_000
const BYTES_PER_MS = 125_000

type Segment = Buffer | 'fin' | 'reset' | 'probe'

/** One end of a TCP connection, or of one over a socket file. A lost segment is repeated as Linux would. */
export class Endpoint {
  readonly local: Address | undefined
  readonly remote: Address | undefined
  peer: Endpoint = this
  /** Called when there is something to read, room to write, or an error. */
  onChange: () => void = () => {}
  /** What has arrived and is not read yet. Null is the end. */
  readonly arrived: (Buffer | null)[] = []
  /** The code of the error that has ended the connection. */
  error: string | null = null
  readonly #network: Network
  readonly #host: Host
  readonly #boot: number
  readonly #outgoing: Segment[] = []
  #unreadBytes = 0
  #isClosed = false
  #hasSentFin = false
  #lostSinceMs: number | null = null
  #probe: Event | null = null

  constructor(network: Network, host: Host, local?: Address, remote?: Address) {
    this.#network = network
    this.#host = host
    this.#boot = host.boots
    this.local = local
    this.remote = remote
  }

  get isOpen(): boolean {
    return !this.#isClosed && this.error === null
  }

  get hasRoom(): boolean {
    return this.#unreadBytes < WINDOW_BYTES
  }

  write(bytes: Buffer): void {
    this.#unreadBytes += bytes.length
    this.#send(bytes)
  }

  /** Takes the next thing that has arrived. */
  read(): Buffer | null | undefined {
    const next = this.arrived.shift()
    const { peer } = this
    const wasFull = !peer.hasRoom
    peer.#unreadBytes -= next?.length ?? 0
    if (wasFull && peer.hasRoom) peer.onChange()
    return next
  }

  /** Ends the writing. */
  shutDown(): void {
    if (!this.#hasSentFin) this.#send('fin')
    this.#hasSentFin = true
  }

  /** Closes this end. With `resets`, or if something is unread, the peer gets an error. */
  close(resets = false): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.keepAlive(null)
    if (resets || this.arrived.some((each) => each !== null)) this.#send('reset')
    else this.shutDown()
    this.onChange = () => {}
  }

  /** Probes the peer at this interval; null turns that off. */
  keepAlive(everyMs: number | null): void {
    if (this.#probe !== null) this.#probe.run = null
    if (everyMs === null || this.#host === this.peer.#host || !this.#isAlive) return
    this.#probe = this.#network.events.after(everyMs, () => {
      if (this.#outgoing.length === 0) this.#send('probe')
      this.keepAlive(everyMs)
    })
  }

  /** False once its host has lost power. */
  get #isAlive(): boolean {
    return this.#host.isOn && this.#host.boots === this.#boot && this.error === null
  }

  #send(segment: Segment): void {
    if (this.#isAlive && this.#outgoing.push(segment) === 1) this.#transmit()
  }

  #transmit(): void {
    const bytes = (this.#outgoing[0] as Segment).length
    const delayMs = this.#network.latencyMs(this.#host, this.peer.#host) + bytes / BYTES_PER_MS
    this.#network.events.after(delayMs, () => this.#deliver())
  }

  #deliver(): void {
    const { peer } = this
    const { events } = this.#network
    if (!this.#isAlive) return
    if (!this.#network.carries(this.#host, peer.#host)) {
      this.#lostSinceMs ??= events.nowMs
      const lostMs = events.nowMs - this.#lostSinceMs
      const isProbe = this.#outgoing.every((segment) => segment === 'probe')
      if (lostMs >= (isProbe ? PROBES_MS : RETRY_MS.total)) {
        this.#fail('ETIMEDOUT')
        return
      }
      return void events.after(isProbe ? 1000 : Math.min(lostMs + RETRY_MS.first, RETRY_MS.max), () =>
        this.#deliver(),
      )
    }
    this.#lostSinceMs = null
    for (const segment of this.#outgoing.splice(0)) {
      if (segment === 'reset') {
        peer.#fail('ECONNRESET')
        return
      }
      if (!peer.#isAlive || (peer.#isClosed && segment !== 'fin')) {
        this.#fail('ECONNRESET')
        return
      }
      if (segment !== 'probe') peer.arrived.push(segment === 'fin' ? null : segment)
    }
    peer.onChange()
  }

  #fail(code: string): void {
    this.error ??= code
    this.onChange()
  }
}
