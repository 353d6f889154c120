import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { LocalRecord } from '../../../discovery/catalog/local-record.ts'
import { CatalogStore } from '../../../discovery/catalog/store.ts'
import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { LOOPBACK_RANGE, parseRange } from '../../../providers/reach/addresses.ts'
import type { ProjectPorts } from '../../../providers/reach/forwarding/types.ts'
import type { WriteConfirmer } from '../../../providers/reach/gate/types.ts'
import { Reach } from '../../../providers/reach/reach.ts'
import { systemClock, type Timers } from '../../../runtime/clock.ts'
import { FakeMembership, service } from '../../discovery/catalog/fixtures.ts'
import { capturedLog, makeNode, metric } from '../../discovery/mesh/cluster.ts'
import { until } from '../../until.ts'

/** A server, by default on loopback, that ends with the test. */
export async function serve(t: Test, handle: (socket: Socket) => void, host = '127.0.0.1') {
  const sockets = new Set<Socket>()
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket.on('error', () => {}))
    handle(socket)
  })
  await once(server.listen(0, host), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { server, sockets, port: (server.address() as AddressInfo).port }
}

/** All that a socket receives, and how it ends: with `fin`, or with the code of its error. */
export function outcome(socket: Socket): Promise<{ text: string; end: string }> {
  const chunks: Buffer[] = []
  return new Promise((resolve) => {
    const done = (end: string) => resolve({ text: Buffer.concat(chunks).toString('latin1'), end })
    socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    socket.on('end', () => done('fin'))
    socket.on('error', ({ code }: NodeJS.ErrnoException) => done(String(code)))
  })
}

/**
 * Agents' parts over real meshes, in one process. They share one loopback, where only one can listen at an address. So only the
 * first is told of tunnels, and clients connect there. The others are behind NAT.
 */
export async function hosts(
  t: Test,
  names: readonly string[],
  clocks: Record<string, Timers> = {},
  portsOn?: (name: string) => ProjectPorts,
) {
  const base = mkdtempSync(join(tmpdir(), 'reach-'))
  // Teardowns run in reverse, so this one comes after the records are written.
  t.teardown(() => rmSync(base, { recursive: true }))
  const { log } = capturedLog()
  // Tests of other files run at the same time, and must not meet at one address.
  const { port, server } = await serve(t, () => {})
  server.close()
  const nodes = await Promise.all(names.map(() => makeNode(t, base)))
  const all = await Promise.all(
    nodes.map(async ({ mesh, metrics }, at) => {
      const name = names[at]
      await mesh.start()
      const membership = new FakeMembership(mesh.id)
      for (const [i, other] of nodes.entries()) membership.set(other.mesh.id, { name: names[i] })
      const catalog = new CatalogStore({ membership, log })
      const local = new LocalRecord({ dataDir: `${base}/${name}` }, { log })
      const options = { tunnels: true, range: parseRange(LOOPBACK_RANGE), port, connectionsMax: 100 }
      const views: { writeConfirmer?: WriteConfirmer } = {}
      const reach = new Reach({
        ...{ mesh, membership, catalog, local, log, metrics },
        owner: () => ({ name, address: '127.0.0.1', isBehindNat: true }),
        options: () => options,
        agentListeners: () => [],
        projectPorts: () => portsOn(name),
        confirmer: () => views.writeConfirmer,
        containerPlace: () => null,
        clock: clocks[name] ?? systemClock,
      })
      await local.open({ id: mesh.id, name, address: '127.0.0.1', meta: {}, incarnation: 1 })
      catalog.start()
      await reach.start()
      t.teardown(() => Promise.all([reach.stop(), local.flush().catch(() => {})]))
      const read = (metricName: string, labels = {}) =>
        metric(metrics, `constellation_reach_${metricName}`, labels)
      return { name, mesh, membership, catalog, local, options, reach, views, metric: read }
    }),
  )
  const [entry] = all
  for (const host of all) {
    host.local.onChange((record) => entry.catalog.put(record, 0))
    if (host !== entry) await host.mesh.dial(entry.mesh.advertise)
  }

  /** Registers a service, and answers its tunnel once the first host listens there. */
  const announce = async (host: typeof entry, id: string, more: Partial<ServiceInstance>) => {
    const before = await entry.metric('listeners', { state: 'open' })
    host.local.putService(service(id, { tags: ['constellation.tunnel=true'], ...more }))
    await until(async () => (await entry.metric('listeners', { state: 'open' })) > before)
    const [tunnel] = host.local.record().services.get(id).tunnels
    const dial = (to = tunnel.port) => {
      const socket = connect({ host: tunnel.address, port: to, allowHalfOpen: true }).on('error', () => {})
      t.teardown(() => socket.destroy())
      return socket
    }
    return { ...tunnel, dial }
  }
  return { all, announce }
}
