/* A container in a bridge network has a 127.0.0.0/8 of its own. It reaches a range that its host takes as local by a route. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { BlockList } from 'node:net'

/** Connections of the host itself come from here. */
const SOURCE = '127.0.0.1'
/** A VPN takes over the default route with two or four wide ones. */
const WIDE_BITS = 2

/** A route as `ip -json` prints it. */
export interface KernelRoute {
  readonly type?: string
  readonly dst: string
  readonly dev?: string
}

/** Whether only programs in the network of the host reach this range. It needs no route. */
export function isLoopbackRange(range: string): boolean {
  return range.startsWith('127.')
}

/** The arguments of `ip` that add or remove the route. */
export function routeWords(verb: 'replace' | 'delete', range: string): readonly string[] {
  return ['route', verb, 'local', range, 'dev', 'lo', 'src', SOURCE]
}

/** Whether the kernel takes the addresses of a range as this host's. It sends nothing, and needs no right. */
export async function isLocalRange(range: string): Promise<boolean> {
  const [first = ''] = range.split('/')
  // Binding would prove nothing where ip_nonlocal_bind is set, as it often is beside keepalived.
  const socket = createSocket('udp4')
  try {
    socket.connect(1, first)
    await once(socket, 'connect')
    return [SOURCE, first].includes(socket.address().address)
  } catch {
    return false
  } finally {
    socket.close()
  }
}

/** The first route that leads a part of the range elsewhere. `own`: the ranges whose local routes are ours. */
export function rivalRoute(
  range: string,
  routes: readonly KernelRoute[],
  own: readonly string[],
): KernelRoute | undefined {
  return routes.find(({ type, dst, dev }) => {
    if (dst === 'default' || Number(dst.split('/')[1]) <= WIDE_BITS) return false
    if (type === 'local' && dev === 'lo' && own.includes(dst)) return false
    // Many hosts drop what is meant for reserved networks. The local route comes first, and takes nothing from them.
    if (['blackhole', 'unreachable', 'prohibit', 'throw'].includes(type ?? '')) return false
    return startsIn(dst, range) || startsIn(range, dst)
  })
}

function startsIn(inner: string, outer: string): boolean {
  const [network = '', bits = '32'] = outer.split('/')
  const list = new BlockList()
  list.addSubnet(network, Number(bits))
  return list.check(inner.split('/')[0] ?? '')
}
