import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import type { Route } from './interface.ts'
import { AddressError, failure, ip } from './ip.ts'

const DISCARD_PORT = 9
/** The port of the socket is added to this, so that requests at the same time have routing tables of their own. */
const TABLE_BASE = 794_600_000

/**
 * Makes the kernel broadcast an ARP request for each target in the name of `from`: it forgets the target, and gets a byte to send there.
 * @param device the interface through which the requests leave, unless the routes use one of `siblings`
 * @throws AddressError
 */
export async function requestArp(
  from: string,
  targets: readonly string[],
  device: string,
  siblings: readonly string[] = [],
): Promise<void> {
  const devices = [...new Set([device, ...siblings])]
  const socket = createSocket('udp4')
  try {
    await once(socket.bind(0, from), 'listening')
    const [isDirect] = await Promise.all([
      leavesThrough(devices, from, targets),
      ip(devices.flatMap((each) => targets.map((target) => `neighbour flush to ${target} dev ${each}`))),
    ])
    const send = () => Promise.all(targets.map((target) => sendByte(socket, target)))
    await (isDirect ? send() : routedThrough(device, socket, send))
  } catch (error) {
    if (error instanceof AddressError) throw error
    throw failure(
      `cannot send from ${from} to ${targets.join(', ')}, UDP port ${DISCARD_PORT}: ${(error as Error).message}`,
    )
  } finally {
    socket.close()
  }
}

/**
 * `requestArp` without any run of `ip`, for a target that the kernel does not know. It has no effect if the routes lead elsewhere,
 * and never rejects.
 */
export async function tryArp(from: string, target: string): Promise<void> {
  const socket = createSocket('udp4')
  await once(socket.bind(0, from), 'listening')
    .then(() => sendByte(socket, target))
    .catch(() => {})
  socket.close()
}

/** Whether the kernel sends to all targets through one of these interfaces, and not by way of a router. */
async function leavesThrough(
  devices: readonly string[],
  from: string,
  targets: readonly string[],
): Promise<boolean> {
  // `ip` fails for a target without a route.
  const answers = await ip(targets.map((target) => `route get ${target} from ${from}`)).catch(() => null)
  if (answers === null) return false
  return (answers as Route[][])
    .flat()
    .every(({ dev = '', gateway }) => devices.includes(dev) && gateway === undefined)
}

/**
 * Routes one socket through an interface while `send` runs. The source address does not choose the interface, and Node lacks
 * SO_BINDTODEVICE. A rule that stays behind does no harm, because it matches only packets from this port to the discard port.
 */
async function routedThrough(device: string, socket: Socket, send: () => Promise<unknown>): Promise<void> {
  const { address, port } = socket.address()
  const table = `table ${TABLE_BASE + port}`
  const route = `default dev ${device} ${table}`
  // 17 is UDP; its name would need /etc/protocols.
  const rule = `priority 1 from ${address} iif lo ipproto 17 sport ${port} dport ${DISCARD_PORT} ${table}`
  try {
    await ip([`route replace ${route}`, `rule add ${rule}`])
    await send()
  } finally {
    // Either may be missing, and `ip` stops at its first error.
    await Promise.allSettled([ip([`rule delete ${rule}`]), ip([`route delete ${route}`])])
  }
}

function sendByte(socket: Socket, to: string): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.send('\0', DISCARD_PORT, to, (error) => (error === null ? resolve() : reject(error)))
  })
}
