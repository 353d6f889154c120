import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import type { Test } from 'tap'
import { renderTraefik } from '../../../providers/traefik/document/render.ts'
import { FakeCatalog, instance } from '../../providers/traefik/fixtures.ts'
import { RELEASE } from '../traefik-release.ts'
import { drop } from './network.ts'

/** A copy of the service `web`. */
export interface Copy {
  readonly port: number
  readonly address?: string
  readonly labels?: Readonly<Record<string, string>>
}

/** A copy that notes each request as "METHOD path bytes", once it has read the body. */
export interface Counting extends Copy {
  readonly seen: string[]
}

type Handler = (request: IncomingMessage, response: ServerResponse) => void

/** Each copy has a port of its own, so that Traefik never has a connection to it from an earlier test. */
let lastPort = 9000

/** A copy at whose port nobody listens. */
export function refusing(): Copy {
  return { port: ++lastPort }
}

/** A copy whose cable is pulled. */
export function dropping(t: Test): Copy {
  const copy = refusing()
  drop(t, `tcp dport ${copy.port}`)
  return copy
}

/** Makes the server a copy until the end of the test. */
export async function listening(t: Test, server: Server, address = '127.0.0.1'): Promise<Copy> {
  const copy = refusing()
  server.on('connection', (socket) => t.teardown(() => void socket.destroy()))
  await once(server.listen(copy.port, address), 'listening')
  t.teardown(() => void server.close())
  return copy
}

/** A copy that reads each request and then calls `answer`. By default it answers with its port. */
export async function counting(
  t: Test,
  answer: Handler = ({ socket }, response) => response.end(String(socket.localPort)),
  address?: string,
): Promise<Counting> {
  const seen: string[] = []
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    let bytes = 0
    request.on('data', (chunk) => (bytes += chunk.length))
    request.on('end', () => {
      seen.push(`${request.method} ${request.url} ${bytes}`)
      answer(request, response)
    })
  })
  return { ...(await listening(t, server, address)), seen }
}

/** The document with retries for these copies, on the nodes n1, n2 and so on. All have `labels`. */
export function documentOf(copies: readonly Copy[], labels: Copy['labels'] = {}): string {
  const instances = copies.map(({ port, address = '127.0.0.1', labels: own }, at) =>
    instance({ node: `n${at + 1}`, address, port, own: { 'traefik.enable': 'true', ...labels, ...own } }),
  )
  return renderTraefik(new FakeCatalog(instances), { entryPoints: [], release: RELEASE, retries: true }).body
}
