/* A client and a server. As a child process it offers both to its parent, from another network namespace. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Port } from '../../../providers/forwarding/port.ts'
import { probe } from '../../../providers/forwarding/probe.ts'

/** All UDP questions have one source port, so that they meet the conntrack entries of earlier ones. */
const SOURCE_PORT = 5060
const SILENCE_MS = 1000

/** Returns the answer, an error code, or `silence`. The UDP socket is connected, so it ignores an answer from another address. */
export async function ask(protocol: Port['protocol'], host: string, port: number): Promise<string> {
  const signal = AbortSignal.timeout(SILENCE_MS)
  const failed = ({ code }: NodeJS.ErrnoException): string => (signal.aborted ? 'silence' : `${code}`)
  if (protocol === 'tcp') {
    const socket = connect(port, host)
    return once(socket, 'data', { signal })
      .then(String, failed)
      .finally(() => socket.destroy())
  }
  const socket = createSocket('udp4')
  socket.bind(SOURCE_PORT, () => socket.connect(port, host, () => socket.send('?')))
  return once(socket, 'message', { signal })
    .then(([data]) => `${data}`, failed)
    .finally(() => socket.close())
}

/** Answers TCP and UDP with its name and the client's address, until the result is called. */
export async function listen(name: string, port: number, host = '0.0.0.0'): Promise<() => void> {
  const tcp = createServer((client) =>
    client.on('error', () => {}).end(`${name} sees ${client.remoteAddress}`),
  )
  const udp = createSocket('udp4', (_, from) =>
    udp.send(`${name} sees ${from.address}`, from.port, from.address),
  )
  await once(tcp.listen(port, host), 'listening')
  await new Promise<void>((resolve) => udp.bind(port, host, resolve))
  return () => {
    tcp.close()
    udp.close()
  }
}

if (import.meta.main) {
  process.on('message', async ([name, ...args]) =>
    process.send?.([await { ask, listen, probe }[name](...args)]),
  )
  process.on('disconnect', () => process.exit())
  process.send?.('ready')
}
