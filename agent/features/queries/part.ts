import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import type { Queries } from './queries.ts'
import { addQueryRoutes } from './routes.ts'

const queriesModule = onFirstUse<typeof import('./queries.ts')>(import.meta, './queries.ts')

/** Nothing is loaded until this node has a query, in its file or in the replicated state, or somebody asks for one. */
export function setUp(host: Host): void {
  const { client } = host
  const options = { prefix: host.keys.backedUp, file: join(host.config().dataDir, 'queries.json') }
  const build = (): Queries =>
    new (queriesModule().Queries)(options, { ...host, catalog: host.catalog.store })
  let queries: Queries | undefined
  let unwatch: (() => void) | null = null
  const use = (): Queries => {
    queries ??= build()
    // Starting it again does nothing, unless the agent has stopped it.
    if (unwatch !== null) void queries.copy.start()
    return queries
  }
  addQueryRoutes(host.routes, use)
  host.views.queryNames = {
    find: (name, source) => use().find(name, source),
    isAbove: (name) => use().isAbove(name),
  }
  const part = {
    async start(): Promise<void> {
      if (existsSync(options.file)) {
        queries = build()
        await queries.copy.load()
      }
      unwatch = client.watch({ kind: 'prefix', prefix: options.prefix }, use)
      const { view } = await client.read('stale')
      if (queries !== undefined || view.kvList(options.prefix).length > 0) use()
    },
    async stop(): Promise<void> {
      unwatch?.()
      unwatch = null
      await queries?.copy.stop()
    },
  }
  // Before DNS answers.
  host.run('prepared queries', part, { startsEarly: true })
}
