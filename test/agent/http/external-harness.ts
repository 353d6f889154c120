import { pino } from 'pino'
import type { Test } from 'tap'
import { ExternalNodes } from '../../../agent/cluster/external/external-nodes.ts'
import type { HttpCollaborators } from '../../../agent/http/collaborators.ts'
import { CatalogStore } from '../../../discovery/catalog/store.ts'
import { FakeMembership, record, service } from '../../discovery/catalog/fixtures.ts'
import { FakeConsensus } from './fake-consensus.ts'
import { harness } from './harness.ts'

/** A server over the real catalog, with the real `ExternalNodes`. `n2` is a member that runs `web`. */
export async function externalHarness(t: Test, overrides: Partial<HttpCollaborators> = {}) {
  const log = pino({ level: 'silent' })
  const membership = new FakeMembership('n1')
  const store = new CatalogStore({ membership, log })
  store.start()
  membership.set('n2')
  store.put(record('n2', 1, [service('web')]), 0)
  const consensus = new FakeConsensus()
  const externalNodes = new ExternalNodes({ client: consensus, catalog: store, log })
  await externalNodes.start()
  const made = harness({ consensus, catalog: store, externalNodes, membership, ...overrides })
  t.teardown(async () => {
    await externalNodes.stop()
    await made.app.close()
  })
  const put = (url: string, body: unknown) =>
    made.app.inject({ method: 'PUT', url, payload: typeof body === 'string' ? body : JSON.stringify(body) })
  const get = async (url: string) => (await made.app.inject(url)).json()
  return {
    ...made,
    consensus,
    store,
    membership,
    externalNodes,
    get,
    put,
    register: (body: unknown) => put('/v1/catalog/register', body),
    deregister: (body: unknown) => put('/v1/catalog/deregister', body),
    txn: (operations: unknown) => put('/v1/txn', operations),
  }
}
