import { type AddressInfo, Socket, type SocketConstructorOpts } from 'node:net'
import type { Event } from '../kernel/events.ts'
import type { Address } from '../kernel/network.ts'
import type { Process } from '../kernel/process.ts'
import { systemError } from '../kernel/system-error.ts'
import type { Endpoint } from '../kernel/tcp.ts'

const KEEP_ALIVE_MS = 7_200_000

type Done = (error?: Error | null) => void

/** What a socket knows. It is kept apart, because a socket that Node has constructed cannot get private fields later. */
class State {
  readonly process: Process
  endpoint: Endpoint | null = null
  wantsData = true
  isNotified = false
  resets = false
  /** The callback of a write that waits for room. */
  blocked: Done | null = null
  keepAliveMs: number | null = null
  activeMs: number
  idleCheck: Event | null = null
  readBytes = 0
  writtenBytes = 0
  readonly release = (): void => this.endpoint?.close(this.resets)

  constructor(process: Process) {
    this.process = process
    this.activeMs = process.host.nowMs()
    process.atEnd.add(this.release)
  }
}

const STATE = Symbol('state of a simulated socket')

/** A `net.Socket` over a connection of the simulated network. */
export class SimulatedSocket extends Socket {
  declare [STATE]: State
  declare connecting: boolean
  declare timeout: number

  /** Turns a socket that has never connected into a simulated one, which waits for `attach`. */
  static adopt(socket: Socket, process: Process): SimulatedSocket {
    const { timeout } = socket
    socket.setTimeout(0)
    const adopted = Object.setPrototypeOf(socket, SimulatedSocket.prototype) as SimulatedSocket
    adopted[STATE] = new State(process)
    adopted.connecting = true
    return timeout ? adopted.setTimeout(timeout) : adopted
  }

  /** A socket for a connection that exists. */
  static over(endpoint: Endpoint, process: Process, options: SocketConstructorOpts): SimulatedSocket {
    return SimulatedSocket.adopt(new Socket(options), process).attach(endpoint)
  }

  attach(endpoint: Endpoint): this {
    const state = this[STATE]
    state.endpoint = endpoint
    this.connecting = false
    endpoint.keepAlive(state.keepAliveMs)
    endpoint.onChange = () => notify(this)
    notify(this)
    return this
  }

  override _read(): void {
    const state = this[STATE]
    state.wantsData = true
    if (state.endpoint?.arrived.length) notify(this)
  }

  override _write(chunk: Buffer | string, encoding: BufferEncoding, done: Done): void {
    this._writev([{ chunk, encoding }], done)
  }

  override _writev(parts: readonly { chunk: Buffer | string; encoding: BufferEncoding }[], done: Done): void {
    if (this.connecting) return void this.once('connect', () => this._writev(parts, done))
    const state = this[STATE]
    const endpoint = state.endpoint as Endpoint
    if (endpoint.error !== null) {
      done(systemError('EPIPE', 'write'))
      return
    }
    const bytes = Buffer.concat(
      parts.map(({ chunk, encoding }) => (typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk)),
    )
    state.activeMs = state.process.host.nowMs()
    state.writtenBytes += bytes.length
    if (bytes.length > 0 && state.process.ending === null) endpoint.write(bytes)
    if (endpoint.hasRoom) done()
    else state.blocked = done
  }

  override _final(done: Done): void {
    if (this.connecting) return void this.once('connect', () => this._final(done))
    this[STATE].endpoint?.shutDown()
    done()
  }

  override _destroy(error: Error | null, done: Done): void {
    const { process, release, idleCheck } = this[STATE]
    this.connecting = false
    release()
    process.atEnd.delete(release)
    if (idleCheck !== null) idleCheck.run = null
    done(error)
    process.after(0, () => this.emit('close', Boolean(error)))
  }

  override resetAndDestroy(): this {
    this[STATE].resets = true
    return this.destroy()
  }

  override setTimeout(ms: number, listener?: () => void): this {
    const state = this[STATE]
    const { process } = state
    this.timeout = ms
    if (listener !== undefined) this[ms === 0 ? 'off' : 'once']('timeout', listener)
    if (state.idleCheck !== null) state.idleCheck.run = null
    state.activeMs = process.host.nowMs()
    let firedFor = -1
    const check = (): void => {
      const leftMs = state.activeMs + ms - process.host.nowMs()
      const isIdle = leftMs < 0.001
      state.idleCheck = process.after(isIdle ? ms : leftMs, check)
      if (!isIdle || firedFor === state.activeMs) return
      firedFor = state.activeMs
      this.emit('timeout')
    }
    if (ms > 0 && !this.destroyed) check()
    return this
  }

  override setKeepAlive(isOn = false, delayMs = 0): this {
    const state = this[STATE]
    state.keepAliveMs = isOn ? delayMs || KEEP_ALIVE_MS : null
    state.endpoint?.keepAlive(state.keepAliveMs)
    return this
  }

  override ref(): this {
    return this
  }

  override unref(): this {
    return this
  }

  override address(): AddressInfo | Record<string, never> {
    return infoOf(this[STATE].endpoint?.local) ?? {}
  }

  static {
    const getters: Record<string, (state: State) => unknown> = {
      pending: ({ endpoint }) => endpoint === null,
      bytesRead: ({ readBytes }) => readBytes,
      bytesWritten: ({ writtenBytes }) => writtenBytes,
    }
    for (const end of ['local', 'remote'] as const) {
      for (const [suffix, field] of Object.entries({
        Address: 'address',
        Port: 'port',
        Family: 'family',
      } as const))
        getters[end + suffix] = ({ endpoint }) => infoOf(endpoint?.[end])?.[field]
    }
    for (const [name, getter] of Object.entries(getters)) {
      Object.defineProperty(SimulatedSocket.prototype, name, {
        get(this: SimulatedSocket) {
          return getter(this[STATE])
        },
      })
    }
  }
}

export function infoOf(address: Address | undefined): AddressInfo | undefined {
  return address && { ...address, family: address.address.includes(':') ? 'IPv6' : 'IPv4' }
}

/** Lets the process look at the connection in its next turn. */
function notify(socket: SimulatedSocket): void {
  const state = socket[STATE]
  if (state.isNotified) return
  state.isNotified = true
  state.process.after(0, () => {
    state.isNotified = false
    if (!socket.destroyed) look(socket, state, state.endpoint as Endpoint)
  })
}

function look(socket: SimulatedSocket, state: State, endpoint: Endpoint): void {
  const { blocked } = state
  if (blocked !== null && endpoint.hasRoom) {
    state.blocked = null
    blocked()
  }
  if (state.wantsData && endpoint.arrived[0] instanceof Buffer) {
    const chunks: Buffer[] = []
    while (endpoint.arrived[0] instanceof Buffer) chunks.push(endpoint.read() as Buffer)
    const bytes = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks)
    state.activeMs = state.process.host.nowMs()
    state.readBytes += bytes.length
    state.wantsData = socket.push(bytes)
    // The end comes in a turn of its own, as it does from the kernel.
    if (endpoint.arrived.length > 0 || endpoint.error !== null) notify(socket)
  } else if (state.wantsData && endpoint.arrived[0] === null) {
    socket.push(endpoint.read())
    socket.read(0)
    if (endpoint.error !== null && state.blocked !== null) notify(socket)
  } else if (
    endpoint.error !== null &&
    (state.blocked !== null || (state.wantsData && !socket.readableEnded))
  )
    socket.destroy(systemError(endpoint.error, 'read'))
}
