import type { Socket } from 'node:net'

/** Stands for the address of a client of the unix socket. */
export const UNIX = 'unix'

/** Makes `clientAddress` tell this connection from one over TCP that has lost its address by a reset. */
export function markAsUnix(socket: Socket): void {
  Object.defineProperty(socket, 'remoteAddress', { value: UNIX })
}

/** The IP address at the other end of a connection, `UNIX`, or `unknown` if the connection broke before anybody asked. */
export function clientAddress({ remoteAddress = 'unknown' }: Socket): string {
  return remoteAddress.startsWith('::ffff:') ? remoteAddress.slice('::ffff:'.length) : remoteAddress
}
