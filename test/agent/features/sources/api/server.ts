import type { Test } from 'tap'
import { runInProcess } from '../../../cli/run.ts'
import { FakeConsensus } from '../../../http/fake-consensus.ts'
import { closedServer } from '../../../security/access/fixtures.ts'
import { sourcesOver } from './fixtures.ts'

/** The body that adds a source. Nothing fetches it. */
export const SITE = { origin: { kind: 'http', url: 'https://files.test/site.tar' } }

/** An agent's routes of sources with access control on, and the command line of its operator. */
export async function sourceServer(t: Test) {
  const consensus = new FakeConsensus()
  const sources = sourcesOver(consensus)
  await sources.records.start()
  t.teardown(() => sources.records.stop())
  const overrides = { consensus, sources: sources.context }
  const server = await closedServer(t, overrides)
  let address: Promise<string> | undefined
  const listen = () => (address ??= server.app.listen({ host: '127.0.0.1', port: 0 }))
  /** Runs `constellation files …`. Spaces part the words. */
  const files = async (line: string, ...more: string[]) =>
    runInProcess(['files', ...line.split(' ').filter(Boolean), ...more], {
      env: { CONSTELLATION_HTTP_ADDR: await listen(), CONSTELLATION_HTTP_TOKEN: server.secret },
    })
  const stored = (name: string) => sources.records.sources.values.get(name)
  return { ...server, ...sources, consensus, listen, files, stored }
}
