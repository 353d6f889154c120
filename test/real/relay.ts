import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** A way to a port on loopback that can fail. */
export interface Relay {
  readonly url: string
  /** A connection is broken as soon as it carries such a request. */
  refuses: (request: Buffer) => boolean
  hold(what: 'requests' | 'answers'): void
  /** Delivers what was held back. */
  release(): void
  /** Breaks the connections, and loses what was held back. */
  reset(): void
  close(): void
}

export async function openRelay(port: number): Promise<Relay> {
  const sockets = new Set<Socket>()
  const held: (() => void)[] = []
  let holds = ''
  const pass = (what: string, from: Socket, to: Socket) => {
    const deliver = (step: () => void) => (holds === what ? held.push(step) : step())
    sockets.add(from.setNoDelay().on('error', () => {}))
    from.on('data', (bytes: Buffer) =>
      what === 'requests' && relay.refuses(bytes) ? from.destroy() : deliver(() => to.write(bytes)),
    )
    from.on('close', () => {
      sockets.delete(from)
      deliver(() => to.end())
    })
  }
  const server = createServer((client) => {
    const target = connect(port, '127.0.0.1')
    pass('requests', client, target)
    pass('answers', target, client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const relay: Relay = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    refuses: () => false,
    hold(what) {
      holds = what
    },
    release() {
      holds = ''
      for (const step of held.splice(0)) step()
    },
    reset() {
      for (const socket of sockets) socket.destroy()
      relay.release()
    },
    close() {
      server.close()
      relay.reset()
    },
  }
  return relay
}
