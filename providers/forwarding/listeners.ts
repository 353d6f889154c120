import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { KEEP_ALIVE } from '../reach/connector.ts'
import type { PortForwarder, PortTarget } from '../reach/forwarding/types.ts'
import { innerAddress, type Port, PROBE_PORT, portName } from './port.ts'
import { PROBE_RESPONDER } from './probe.ts'

const TCP_OPTIONS = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true, ...KEEP_ALIVE }

type Target = Port & PortTarget

/** The sockets at the inner addresses, one for each forwarded port. */
export class InnerListeners {
  readonly #max: number
  readonly #forwarder: () => PortForwarder
  readonly #open = new Map<string, Server | UdpSocket>()

  constructor(max: number, forwarder: () => PortForwarder) {
    this.#max = max
    this.#forwarder = forwarder
  }

  /** Listens for these targets only. Open TCP connections stay. Returns the reason for each port that has no listener, by its name. */
  async set(targets: readonly Target[], innerPort: number): Promise<ReadonlyMap<string, string>> {
    const wanted = new Map(targets.map((each) => [`${each.project} ${portName(each)} ${innerPort}`, each]))
    for (const [key, socket] of this.#open) {
      if (wanted.has(key)) continue
      socket.close()
      this.#open.delete(key)
    }
    const failures = new Map<string, string>()
    for (const [key, target] of wanted) {
      if (this.#open.has(key)) continue
      try {
        if (this.#open.size < this.#max) this.#open.set(key, await this.#listen(target, innerPort))
        else
          failures.set(portName(target), `the agent's limit of open files allows only ${this.#max} listeners`)
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException
        failures.set(portName(target), `the agent cannot listen at lb.forward_port, ${innerPort} (${code})`)
      }
    }
    return failures
  }

  async #listen({ protocol, project, port }: Target, innerPort: number): Promise<Server | UdpSocket> {
    const forwarder = port === PROBE_PORT ? PROBE_RESPONDER : this.#forwarder()
    const host = innerAddress(port)
    if (protocol === 'tcp') {
      const server = createServer(TCP_OPTIONS, (client) => forwarder.carry(client, { project, port }))
      // A later error concerns only one client.
      await once(server.on('error', () => {}).listen({ host, port: innerPort, backlog: 4096 }), 'listening')
      return server
    }
    const socket = createSocket('udp4').on('error', () => {})
    const bound = once(socket, 'listening')
    socket.bind(innerPort, host)
    await bound.catch((error: unknown) => {
      socket.close()
      throw error
    })
    forwarder.serve(socket, { project, port })
    return socket
  }
}
