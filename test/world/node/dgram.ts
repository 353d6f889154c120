import dgram from 'node:dgram'
import { EventEmitter } from 'node:events'
import type { AddressInfo } from 'node:net'
import type { Address } from '../kernel/network.ts'
import type { Process } from '../kernel/process.ts'
import { systemError } from '../kernel/system-error.ts'
import { replace } from './replace.ts'
import { infoOf } from './socket.ts'

type Callback = (error?: Error | null) => void

/** A UDP socket of the simulated network. */
class DatagramSocket extends EventEmitter {
  readonly #process: Process
  #local: Address | null = null
  #remote: Address | null = null
  #isClosed = false
  readonly #release = (): void => void (this.#local && this.#process.stack.udp.unbind(this.#local))

  constructor(process: Process) {
    super()
    this.#process = process
    process.atEnd.add(this.#release)
  }

  bind(...args: unknown[]): this {
    const done = callbackOf(args)
    const given = typeof args[0] === 'object' ? args[0] : { port: args[0], address: args[1] }
    const { address = '0.0.0.0', port = 0 } = given as Partial<Address>
    if (done !== undefined) this.once('listening', done)
    const error = this.#bind({ address, port })
    this.#soon(() => (error === null ? this.emit('listening') : this.emit('error', error)))
    return this
  }

  connect(port: number, ...rest: unknown[]): void {
    const done = callbackOf(rest)
    const address = (rest[0] as string | undefined) ?? '127.0.0.1'
    if (address.includes(':')) {
      const error = systemError('ENETUNREACH', 'connect', address, port)
      this.#soon(() => (done === undefined ? this.emit('error', error) : done(error)))
      return
    }
    this.#remote = { address, port }
    if (this.#local === null) this.#bind({ address: this.#process.stack.sourceFor(address), port: 0 })
    if (done !== undefined) this.once('connect', done)
    this.#soon(() => this.emit('connect'))
  }

  send(message: string | Uint8Array | readonly Uint8Array[], ...rest: unknown[]): void {
    const done = callbackOf(rest)
    const { host, stack } = this.#process
    if (rest.length > 2) host.world.refuse('a datagram with an offset')
    const [port, address = '127.0.0.1'] = rest as [number, string?]
    if (this.#local === null) this.#bind({ address: '0.0.0.0', port: 0 })
    const bytes = Array.isArray(message) ? Buffer.concat(message) : Buffer.from(message as string)
    host.world.network.sendDatagram(stack, this.address().port, this.#remote ?? { address, port }, bytes)
    this.#soon(() => done?.(null))
  }

  address(): AddressInfo {
    if (this.#local === null) throw systemError('EBADF', 'getsockname')
    return infoOf(this.#local) as AddressInfo
  }

  close(done?: () => void): this {
    if (this.#isClosed)
      throw Object.assign(new Error('Not running'), { code: 'ERR_SOCKET_DGRAM_NOT_RUNNING' })
    this.#isClosed = true
    this.#release()
    this.#process.atEnd.delete(this.#release)
    if (done !== undefined) this.once('close', done)
    this.#process.after(0, () => this.emit('close'))
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#isClosed) this.close()
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  setRecvBufferSize(): void {}

  #bind({ address, port }: Address): Error | null {
    const { stack } = this.#process
    if (!stack.has(address)) return systemError('EADDRNOTAVAIL', 'bind', address, port)
    const bound = stack.udp.bind({ address, port }, (message, from) =>
      this.#soon(() => this.emit('message', message, { ...infoOf(from), size: message.length })),
    )
    if (bound === null) return systemError('EADDRINUSE', 'bind', address, port)
    this.#local = { address, port: bound }
    return null
  }

  #soon(run: () => void): void {
    this.#process.after(0, () => this.#isClosed || run())
  }
}

function callbackOf(args: unknown[]): Callback | undefined {
  return typeof args.at(-1) === 'function' ? (args.pop() as Callback) : undefined
}

/** Gives the processes of a world UDP. */
export function replaceDatagrams(): void {
  replace(dgram, {
    createSocket(process, _: unknown, listener?: () => void) {
      const socket = new DatagramSocket(process)
      return listener === undefined ? socket : socket.on('message', listener)
    },
  })
}
