import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { replaceFile } from '../../../runtime/atomic-file.ts'

const RULE = 'Host(`localhost`) || Host(`127.0.0.1`)'

/** The copy of the service `demo` on one node: a web server in this process that answers with the name of the node. */
export class DemoCopy {
  /** The settings with which the agent of the node registers this copy. */
  readonly env: NodeJS.ProcessEnv
  readonly #server: Server

  private constructor(server: Server, directory: string) {
    this.#server = server
    this.env = {
      CONSTELLATION_PROVIDERS_FILES_DIRECTORY: directory,
      CONSTELLATION_PROVIDERS_TRAEFIK_RETRIES: 'true',
    }
  }

  /** Listens on a free port of loopback, and writes the service file below `folder`. */
  static async start(node: string, folder: string): Promise<DemoCopy> {
    const directory = join(folder, `${node}.demo`)
    mkdirSync(directory, { recursive: true })
    const server = createServer((_request, response) =>
      response.setHeader('content-type', 'text/plain').end(`Hello from ${node}\n`),
    )
    // The server must not keep this process alive after a start that failed.
    await once(server.listen(0, '127.0.0.1').unref(), 'listening')
    const { port } = server.address() as AddressInfo
    const service = {
      name: 'demo',
      port,
      labels: { 'traefik.http.routers.demo.rule': RULE },
      check: { name: 'answers', http: `http://127.0.0.1:${port}/`, interval: '2s', status: 'passing' },
    }
    // A file, unlike a registration, leaves nothing behind for a later run without the demo.
    await replaceFile(join(directory, 'demo.json'), `${JSON.stringify(service, null, 2)}\n`)
    return new DemoCopy(server, directory)
  }

  /** Ends at once, as a container does when its host dies. */
  stop(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}
