import { createSocket } from 'node:dgram'
import type { HostPort } from '../../discovery/host-port.ts'
import { takesConnections } from '../../runtime/takes-connections.ts'
import type { PortForwarder } from '../reach/forwarding/types.ts'
import type { Port } from './port.ts'

const QUESTION = Buffer.from('constellation: is this port open?')
/** The answer is shorter than the question and is no question itself, so it can neither amplify a flood nor start a loop. */
const ANSWER = 'open'
const REPEAT_MS = 400

/** Answers the probes of other hosts, which take the same path through the firewall as the clients of a forwarded port. */
export const PROBE_RESPONDER: PortForwarder = {
  carry: (client) => void client.destroy(),
  serve(socket) {
    socket.on('message', (message, { port, address }) => {
      if (port !== 0 && message.equals(QUESTION)) socket.send(ANSWER, port, address)
    })
  },
}

/** Tells whether the responder of another host answers in time. Never rejects. */
export function probe(protocol: Port['protocol'], place: HostPort, timeoutMs: number): Promise<boolean> {
  if (protocol === 'tcp') return takesConnections(place, timeoutMs)
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const socket = createSocket('udp4', () => resolve(true)).on('error', () => resolve(false))
  const ask = (): void => socket.send(QUESTION, place.port, place.host)
  const timers = [setInterval(ask, REPEAT_MS), setTimeout(() => resolve(false), timeoutMs)]
  ask()
  return promise.finally(() => {
    for (const timer of timers) clearTimeout(timer)
    socket.close()
  })
}
