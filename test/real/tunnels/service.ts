import type { AddressInfo, Socket } from 'node:net'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { Host, Place } from './host.ts'
import type { Scene } from './scene.ts'

let services = 0

interface ServiceOptions {
  readonly name?: string
  /** Default `home`. */
  readonly owner?: Host
  /** Besides `constellation.tunnel=true`. */
  readonly tags?: readonly string[]
  /** What the server does with a connection. By default nothing: it does not even read. */
  readonly serve?: (socket: Socket) => void
}

/** A server with a tunnel. */
export interface Service {
  readonly name: string
  /** The address of the tunnel. */
  readonly place: Place
  /** The server's ends of all connections so far. */
  readonly accepted: readonly Socket[]
  /** Connects to the tunnel, by default from `front`. */
  connect(caller?: Host): Promise<Socket>
  /** Connects, and waits until the server has the other end. */
  open(caller?: Host): Promise<readonly [client: Socket, server: Socket]>
  stopListening(): void
}

/** Starts and registers a service. It goes away with the test, and so do its connections. */
export async function startService(t: Test, scene: Scene, options: ServiceOptions = {}): Promise<Service> {
  const { name = `service-${++services}`, owner = scene.home, tags = [], serve } = options
  const accepted: Socket[] = []
  const clients: Socket[] = []
  const server = await owner.listen((socket) => {
    accepted.push(socket)
    serve?.(socket)
  })
  t.teardown(async () => {
    server.close()
    for (const socket of [...clients, ...accepted]) {
      // A reset also drops what the kernel has yet to send, which would take minutes on a slow line.
      if (socket.writableEnded) socket.destroy()
      else if (!socket.destroyed) socket.resetAndDestroy()
    }
    if (owner.agent.running) await owner.agent.ask(`/v1/agent/service/deregister/${name}`, { method: 'PUT' })
  })
  const { address: host, port } = server.address() as AddressInfo
  await scene.register(owner, name, { host, port }, ['constellation.tunnel=true', ...tags])
  const place = await scene.tunnelOf(name, scene.front, owner)
  const connect = async (caller = scene.front): Promise<Socket> => {
    if (caller !== scene.front) await scene.tunnelOf(name, caller, owner)
    const socket = await caller.connect(place)
    clients.push(socket)
    return socket
  }
  return {
    name,
    place,
    accepted,
    connect,
    async open(caller) {
      const index = accepted.length
      const client = await connect(caller)
      const why = () => `the server gets the connection, whose error is ${client.errored}`
      return [client, await until(() => accepted[index], { why })]
    },
    stopListening: () => void server.close(),
  }
}
