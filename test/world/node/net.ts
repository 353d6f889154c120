import { constants } from 'node:fs'
import http from 'node:http'
import net, { type ListenOptions, type Server, type Socket, type SocketConstructorOpts } from 'node:net'
import type { Address, Listener } from '../kernel/network.ts'
import type { Process } from '../kernel/process.ts'
import { systemError } from '../kernel/system-error.ts'
import type { Endpoint } from '../kernel/tcp.ts'
import { addressesOf } from './dns.ts'
import { replace } from './replace.ts'
import { infoOf, SimulatedSocket } from './socket.ts'

interface Target extends ListenOptions {
  readonly keepAlive?: boolean
  readonly keepAliveInitialDelay?: number
  readonly lookup?: (
    name: string,
    options: object,
    done: (error: Error | null, found: string | Address[]) => void,
  ) => void
}

interface Listening {
  readonly address: Address | string
  readonly sockets: Set<Socket>
  /** Null once the server is closed. */
  unbind: (() => void) | null
}

const LISTENING = new WeakMap<Server, Listening>()

/** Reads the arguments of `connect` and `listen`, which `net.connect` hands on as one list. */
function targetOf(given: readonly unknown[]): readonly [Target, (() => void) | undefined] {
  const args = Array.isArray(given[0]) ? given[0] : given
  const [first, second] = args
  const callback = args.find((each) => typeof each === 'function')
  if (typeof first === 'object' && first !== null) return [first, callback]
  if (typeof first === 'string' && Number.isNaN(Number(first))) return [{ path: first }, callback]
  return [{ port: Number(first) || 0, ...(typeof second === 'string' && { host: second }) }, callback]
}

function resolve(process: Process, { host, lookup }: Target): Promise<string> {
  if (lookup === undefined || !host || net.isIP(host))
    return Promise.try(() => addressesOf(process, host || 'localhost')[0])
  return new Promise((done, fail) =>
    lookup(host, { all: true }, (error, found) =>
      error ? fail(error) : done(typeof found === 'string' ? found : (found[0]?.address ?? '')),
    ),
  )
}

function overFile({ files, host }: Process, path: string): Endpoint | string {
  try {
    files.access(path, constants.W_OK)
    const { listener } = files.find(path, 'connect')
    return listener === null ? 'ECONNREFUSED' : host.world.network.join(host, listener)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code as string
  }
}

function connect(this: Socket, process: Process, ...args: unknown[]): Socket {
  const [target, callback] = targetOf(args)
  const socket = SimulatedSocket.adopt(this, process)
  if (callback !== undefined) socket.once('connect', callback)
  if (target.keepAlive) socket.setKeepAlive(true, target.keepAliveInitialDelay)
  const isWanted = (): boolean => !socket.destroyed && process.ending === null
  const settle = (result: Endpoint | string, address: string, port?: number): void => {
    if (typeof result === 'string')
      return void process.after(0, () => socket.destroy(systemError(result, 'connect', address, port)))
    if (!isWanted()) {
      result.close()
      return
    }
    socket.attach(result).connecting = true
    process.after(0, () => {
      socket.connecting = false
      if (!socket.destroyed) for (const event of ['connect', 'ready']) socket.emit(event)
    })
  }
  const { path } = target
  if (path) process.after(0, () => settle(overFile(process, path), path))
  else {
    const port = Number(target.port)
    resolve(process, target).then(
      (address) =>
        process.host.world.network.connect(process.stack, { address, port }, isWanted, (result) =>
          settle(result, address, port),
        ),
      (error) => socket.destroy(error),
    )
  }
  return socket
}

/** @throws Error as `listen` emits it */
function bind(
  process: Process,
  { path, host, port = 0, writableAll }: Target,
  listener: Listener,
): Omit<Listening, 'sockets'> {
  const { files, stack } = process
  if (path) {
    try {
      const inode = Object.assign(files.create(path, 'socket', 0o777, 'listen'), { listener })
      if (writableAll) inode.mode |= 0o222
      return { address: path, unbind: () => Object.assign(inode, { listener: null }) }
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException
      throw systemError(
        code === 'EEXIST' ? 'EADDRINUSE' : code === 'ENOENT' ? 'EACCES' : code,
        'listen',
        path,
      )
    }
  }
  const [address] = host ? addressesOf(process, host) : ['0.0.0.0']
  if (!stack.has(address)) throw systemError('EADDRNOTAVAIL', 'listen', address, port)
  const bound = { address, port: stack.tcp.bind({ address, port: Number(port) }, listener) }
  if (bound.port === null) throw systemError('EADDRINUSE', 'listen', address, port)
  return { address: bound as Address, unbind: () => stack.tcp.unbind(bound as Address) }
}

function listen(this: Server, process: Process, ...args: unknown[]): Server {
  const [target, callback] = targetOf(args)
  if (callback !== undefined) this.once('listening', callback)
  const sockets = new Set<Socket>()
  const accept = (endpoint: Endpoint): void => {
    const abandon = (): void => endpoint.close(true)
    process.atEnd.add(abandon)
    process.after(0, () => {
      process.atEnd.delete(abandon)
      if (!this.listening || sockets.size >= (this.maxConnections ?? Infinity)) return endpoint.close()
      const {
        allowHalfOpen,
        keepAlive,
        keepAliveInitialDelay = 0,
        pauseOnConnect,
      } = this as Target & SocketConstructorOpts & { pauseOnConnect?: boolean }
      const socket = Object.assign(SimulatedSocket.over(endpoint, process, { allowHalfOpen }), {
        server: this,
      })
      if (keepAlive) socket.setKeepAlive(true, keepAliveInitialDelay * 1000)
      if (pauseOnConnect) socket.pause()
      sockets.add(socket.once('close', () => sockets.delete(socket) && closeIfDrained(this, process)))
      this.emit('connection', socket)
    })
  }
  try {
    const listening = { ...bind(process, target, { host: process.host, accept }), sockets }
    LISTENING.set(this, listening)
    process.atEnd.add(listening.unbind as () => void)
    Object.defineProperty(this, 'listening', { configurable: true, get: () => listening.unbind !== null })
    target.signal?.addEventListener('abort', () => this.close())
    process.after(0, () => this.listening && this.emit('listening'))
  } catch (error) {
    process.after(0, () => this.emit('error', error))
  }
  return this
}

function closeIfDrained(server: Server, process: Process): void {
  if (!server.listening && !LISTENING.get(server)?.sockets.size) process.after(0, () => server.emit('close'))
}

function close(this: Server, process: Process, done?: (error?: Error) => void): Server {
  const listening = LISTENING.get(this)
  const error = listening?.unbind
    ? undefined
    : Object.assign(new Error('Server is not running.'), { code: 'ERR_SERVER_NOT_RUNNING' })
  if (done !== undefined) this.once('close', () => done(error))
  if (listening?.unbind) {
    listening.unbind()
    process.atEnd.delete(listening.unbind)
    listening.unbind = null
    try {
      if (typeof listening.address === 'string') process.files.remove(listening.address, 'unlink')
    } catch {}
  }
  closeIfDrained(this, process)
  return this
}

/** Gives the processes of a world TCP and socket files. Node's own HTTP runs on top of them. */
export function replaceSockets(): void {
  replace(net.Socket.prototype, { connect })
  const addRequest = Reflect.get(http.Agent.prototype, 'addRequest')
  replace(http.Agent.prototype, {
    // Two processes must not share the idle connections of the global agent.
    addRequest(this: http.Agent, { globals }, request: http.ClientRequest, ...rest: unknown[]) {
      const own = (): http.Agent => new http.Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 })
      const agent = this === http.globalAgent ? globals.getOrInsertComputed(this, own) : this
      return Reflect.apply(addRequest, agent, [Object.assign(request, { agent }), ...rest])
    },
  })
  replace(globalThis, { fetch: ({ host }) => host.world.refuse('fetch: use runtime/http-request.ts') })
  replace(net.Server.prototype, {
    listen,
    close,
    address(this: Server) {
      const address = this.listening ? LISTENING.get(this)?.address : undefined
      return typeof address === 'string' ? address : (infoOf(address) ?? null)
    },
    getConnections(this: Server, process, done: (error: null, count: number) => void) {
      process.after(0, () => done(null, LISTENING.get(this)?.sockets.size ?? 0))
      return this
    },
  })
}
