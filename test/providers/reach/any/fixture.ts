import { connect, type Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { CatalogStore } from '../../../../discovery/catalog/store.ts'
import type { HealthCheck, ServiceInstance } from '../../../../discovery/catalog/types.ts'
import { LOOPBACK_RANGE, parseRange } from '../../../../providers/reach/addresses.ts'
import { AnyProxy } from '../../../../providers/reach/any/proxy.ts'
import { Connector } from '../../../../providers/reach/connector.ts'
import { CopyDialer } from '../../../../providers/reach/dialer.ts'
import { LocalListeners } from '../../../../providers/reach/listeners.ts'
import { CarriedTraffic } from '../../../../providers/reach/traffic.ts'
import { FakeMembership, record, service } from '../../../discovery/catalog/fixtures.ts'
import { capturedLog, metric } from '../../../discovery/mesh/cluster.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { until } from '../../../until.ts'
import { counters } from '../counters.ts'
import { serve } from '../hosts.ts'

export const ASKS = 'constellation.any=true'

/** A catalog of the nodes a, b and c that the test writes. */
export function writtenCatalog() {
  const membership = new FakeMembership('a')
  for (const name of ['b', 'c']) membership.set(name)
  const catalog = new CatalogStore({ membership, log: capturedLog().log })
  catalog.start()
  let sequence = 0
  const put = (
    node: string,
    services: readonly ServiceInstance[],
    checks: readonly HealthCheck[] = [],
    address = '127.0.0.1',
  ) => catalog.put(record(node, ++sequence, services, checks, { address }), 0)
  return { membership, catalog, put }
}

/** A port on which nobody listens. */
export async function closedPort(t: Test): Promise<number> {
  const { port, server } = await serve(t, () => {})
  await new Promise((resolve) => server.close(resolve))
  return port
}

/** The proxy of node a, with real sockets and a clock that the test moves. */
export async function proxyOfA(t: Test) {
  const { membership, catalog, put } = writtenCatalog()
  const clock = new FakeTimers()
  const { log } = capturedLog()
  const registry = new Registry()
  const options = {
    tunnels: false,
    range: parseRange(LOOPBACK_RANGE),
    port: await closedPort(t),
    connectionsMax: 4096,
  }
  const shared = { options: () => options, clock, log, ...counters() }
  const traffic = new CarriedTraffic(shared)
  const listeners = new LocalListeners({ ...shared, traffic, bridges: { originOf: () => null } })
  const connector = new Connector({ traffic, clock, agentListeners: () => [] })
  const real = new CopyDialer(
    { id: 'a', name: 'a' },
    { ...shared, traffic, connector, carriers: null, tunnelServer: null },
  )
  /** The nodes that were dialled, and those whose hosts drop all packets. */
  const dials: string[] = []
  const silent = new Set<string>()
  const dial: CopyDialer['dial'] = (copy, signal) => {
    dials.push(copy.node.record.name)
    if (!silent.has(copy.node.record.name)) return real.dial(copy, signal)
    return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  }
  const proxy = new AnyProxy({
    ...{ ...shared, catalog, membership, listeners, metrics: registry },
    self: { id: 'a', name: 'a' },
    zone: 'east',
    dialer: { dial },
    isComplete: () => true,
    isBeyondNat: () => false,
    guard: { look: () => {}, mayBeStale: () => false, isJustLost: () => false },
    file: { load: async () => true, save: () => {}, flush: async () => {} },
  })
  await proxy.start()
  t.teardown(() => proxy.stop())

  /** Puts one copy of db on a node, and lets the proxy see it. */
  const copy = async (node: string, port: number, ...tags: string[]): Promise<void> => {
    put(node, [service('db', { port, tags: [ASKS, ...tags] })])
    await turn()
  }
  /** Connects to the name of a tag, and sends `text` if there is one. */
  const client = async (tag = '', text = ''): Promise<Socket> => {
    const { address, port } = await until(() => proxy.find('db', tag)?.at)
    const socket = connect({ host: address, port, allowHalfOpen: true }).on('error', () => {})
    t.teardown(() => socket.destroy())
    if (text !== '') socket.write(text)
    return socket
  }
  const loadOn = (node: string) => proxy.balancerOf('db').loadOf(catalog.instancesOn(node)[0])
  /** Moves the clock once the proxy has armed a timer of this length. */
  const pass = async (ms: number): Promise<void> => {
    await until(() => clock.pending().includes(ms), { why: () => [`a timer of ${ms} ms`, clock.pending()] })
    clock.advance(ms)
    await turn()
  }
  const read = (name: string, labels = {}) => metric(registry, `constellation_any_${name}`, labels)
  return {
    proxy,
    listeners,
    catalog,
    membership,
    options,
    clock,
    dials,
    silent,
    put,
    copy,
    client,
    loadOn,
    pass,
    metric: read,
  }
}

/** A server that answers each chunk with its name, and remembers what it got. */
export async function answering(t: Test, name: string) {
  const got: string[] = []
  const served = await serve(t, (socket) =>
    socket
      .on('data', (chunk) => {
        got.push(String(chunk))
        socket.write(name)
      })
      .on('end', () => socket.end()),
  )
  return { ...served, got }
}

/** The next chunk that a socket receives. */
export function next(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) =>
    socket.once('data', (chunk) => resolve(String(chunk))).once('error', reject),
  )
}
