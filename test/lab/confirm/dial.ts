/* Runs in the visitor's network namespace. For each message it connects to port 80 of an address, and hands the socket to its parent. */
import { connect } from 'node:net'

const CONNECT_MS_MAX = 2000

process.on('message', ({ id, address }: { id: number; address: string }) => {
  const socket = connect({ port: 80, host: address, noDelay: true, timeout: CONNECT_MS_MAX })
  socket.on('timeout', () => socket.destroy(new Error(`${address} does not answer`)))
  socket.on('error', ({ message }) => process.send?.({ id, error: message }))
  socket.on('connect', () => process.send?.({ id }, socket.setTimeout(0)))
})
process.on('disconnect', () => process.exit())
