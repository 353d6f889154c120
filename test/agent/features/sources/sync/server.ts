import { join } from 'node:path'
import type { Test } from 'tap'
import { scratch } from '../../../../providers/sources/releases/folder.ts'
import { FakeConsensus } from '../../../http/fake-consensus.ts'
import { listen } from '../../../http/harness.ts'
import { closedServer, rules } from '../../../security/access/fixtures.ts'
import { syncOver } from './fixtures.ts'

/** The HTTP server with access control and the routes of `files sync`, and a token that may read the source `site`. */
export async function serving(t: Test) {
  const consensus = new FakeConsensus()
  const world = syncOver(consensus)
  const overrides = { consensus, sync: world.context }
  const server = await closedServer(t, overrides)
  const reader = await server.grant(rules('files site read'))
  const port = await listen(server.app)
  const env = {
    PATH: process.env.PATH ?? '',
    CONSTELLATION_HTTP_ADDR: `127.0.0.1:${port}`,
    CONSTELLATION_HTTP_TOKEN: reader.secret,
  }
  return { ...world, ...server, consensus, reader, port, env, folder: join(scratch(t), 'site') }
}
