import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import type { EngineAddress } from '../../../providers/docker/engine/types.ts'
import { GuardContainers } from '../../../providers/guard/containers.ts'

function start(socket: EngineAddress, product: 'docker' | 'podman' = 'docker'): Promise<void> {
  const program = () => ({ command: ['/c'], paths: ['/c'], libraries: [], revision: '1' })
  const standing = {
    connected: true,
    info: { product, version: '', apiVersion: '1.41' },
    error: null,
    sinceMs: 0,
  }
  const containers = new GuardContainers(
    { node: 'n1', folder: '/guard', socket, withRunOnce: true, ownContainer: '', program },
    { engine: new DockerEngine({ address: socket }), source: { fates: () => [], standing } },
  )
  return containers.start(AbortSignal.timeout(20_000))
}

t.test(
  'Podman, TCP and a proxy that allows only starts and stops each say why there is no guard',
  async (t) => {
    // The path of a socket is short.
    const folder = mkdtempSync(join(tmpdir(), 'cst-proxy-'))
    const socket = { kind: 'unix', path: join(folder, 'proxy.sock') } as const
    const proxy = createServer(({ method, url }, answer) => {
      if (url?.endsWith('/version')) answer.end('{"ApiVersion":"1.41"}')
      else answer.writeHead(method === 'GET' ? 404 : 403).end()
    }).listen(socket.path)
    t.teardown(() => {
      proxy.close()
      rmSync(folder, { recursive: true })
    })
    await once(proxy, 'listening')
    await t.rejects(start(socket), { code: 'DKR_FILTERED', message: /POST \/v1.41\/containers\/create/ })
    await t.rejects(start(socket, 'podman'), { code: 'GRD_UNSUPPORTED', message: /Podman/ })
    await t.rejects(start({ kind: 'tcp', host: '127.0.0.1', port: 1 }), {
      code: 'GRD_UNSUPPORTED',
      message: /TCP/,
    })
  },
)
