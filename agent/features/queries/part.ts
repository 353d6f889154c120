import { join } from 'node:path'
import type { Host } from '../../contract/host.ts'
import { Queries } from './queries.ts'
import { addQueryRoutes } from './routes.ts'

export function setUp(host: Host): void {
  const queries = new Queries(
    { prefix: host.keys.backedUp, file: join(host.config().dataDir, 'queries.json') },
    { ...host, catalog: host.catalog.store },
  )
  addQueryRoutes(host.routes, queries)
  host.views.queryNames = queries
  // Before DNS answers.
  host.run('prepared queries', queries.copy, { startsEarly: true })
}
