import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import type { Libp2pMeshOptions } from '../../../../discovery/mesh/options.ts'
import { until } from '../../../until.ts'
import { bytes, makeNode, text } from '../cluster.ts'

export type Node = Awaited<ReturnType<typeof makeNode>>
export const NEVER = new AbortController().signal

/** Nodes on loopback. The others know one behind NAT by an address that accepts a connection and says nothing. */
export async function network(t: Test) {
  const base = t.testdir()
  const strays: Socket[] = []
  const nowhere = createServer((socket) => strays.push(socket.on('error', () => {})))
  await once(nowhere.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    nowhere.close()
    for (const socket of strays) socket.destroy()
  })
  const hidden = `127.0.0.1:${(nowhere.address() as AddressInfo).port}`
  const nodes: Node[] = []
  const tell = (node: Node, { mesh }: Node, isGone = false): void =>
    node.mesh.setAddress(mesh.id, mesh.behindNat ? hidden : mesh.advertise, {
      behindNat: mesh.behindNat,
      isGone,
    })
  /** Starts a node that echoes requests and sockets, and introduces it to the others. */
  const add = async (
    options: Partial<Libp2pMeshOptions> = {},
    kept: readonly string[] | null = null,
    now?: () => number,
  ): Promise<Node> => {
    const node = await makeNode(t, base, options, 'info', now)
    node.mesh.onRequest('echo', async (_from, payload) => payload)
    node.mesh.sockets.accept('echo', (_from, socket) => socket.pipe(socket))
    node.mesh.keep(kept)
    await node.mesh.start()
    for (const other of nodes) {
      tell(node, other)
      tell(other, node)
    }
    nodes.push(node)
    return node
  }
  return { add, tell, hidden, strays }
}

/** Waits until two nodes have a connection. */
export async function linked(a: Node, b: Node): Promise<void> {
  await until(() => a.mesh.connected().includes(b.mesh.id) && b.mesh.connected().includes(a.mesh.id))
}

/** What `to` answers to "hello". */
export async function echo(from: Node, to: Node): Promise<string> {
  return text(await from.mesh.request(to.mesh.id, 'echo', bytes('hello'), { timeoutMs: 20_000 }))
}
