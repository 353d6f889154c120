import type { Host } from '../../contract/host.ts'
import { addTemplateRoutes } from './api/routes.ts'

/** The agent only answers. Templates, files and commands are the client's. */
export function setUp(host: Host): void {
  const stopping = new AbortController()
  addTemplateRoutes(host.routes, { ...host, catalog: host.catalog.store }, stopping.signal)
  host.run(
    'the readers of templates',
    { start: async () => {}, stop: async () => stopping.abort() },
    { handsOver: true },
  )
}
