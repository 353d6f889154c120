import { endianness } from 'node:os'
import type { HostPort } from '../../../discovery/host-port.ts'
import { readOrEmpty } from '../../../runtime/read.ts'

const ESTABLISHED = '01'

/** Tells whether a program in the network of this host has a TCP connection to one of these ports of IPv4 addresses. */
export function isConnectedTo(
  places: readonly HostPort[],
  // The unit hides /proc/net, but not the folder of the process.
  table = readOrEmpty('/proc/self/net/tcp'),
): boolean {
  return places.some(({ host, port }) => {
    const bytes = Buffer.from(host.split('.').map(Number))
    const address = (endianness() === 'LE' ? bytes.reverse() : bytes).toString('hex')
    // The state follows the remote end.
    return table.includes(` ${address}:${port.toString(16).padStart(4, '0')} ${ESTABLISHED} `.toUpperCase())
  })
}
