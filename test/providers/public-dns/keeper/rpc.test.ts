import t from 'tap'
import type { Mesh } from '../../../../discovery/mesh/types.ts'
import type { DnsRequest } from '../../../../providers/public-dns/keeper/requests.ts'
import { DnsRpc } from '../../../../providers/public-dns/keeper/rpc.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'

/** Who answers a request given to `through`. The node a has no DNS settings; b and c have, and so has d, which is silent. */
async function answerer(
  through: string,
  writer: string | null,
  action: DnsRequest['action'],
  node?: string,
): Promise<string | undefined> {
  const handlers = new Map<string, Parameters<Mesh['onRequest']>[1]>()
  const nodes = new Map<string, DnsRpc>()
  for (const name of ['a', 'b', 'c']) {
    const membership = new FakeMembership(name)
    for (const each of ['b', 'c', 'd']) membership.set(each, { meta: { dns: '1' } })
    const mesh: Pick<Mesh, 'request' | 'onRequest'> = {
      onRequest: (_channel, handler) => handlers.set(name, handler),
      request: (peer, _channel, payload) =>
        handlers.get(peer)?.(name, payload, new AbortController().signal) ??
        Promise.reject(new Error('timeout')),
    }
    const dns = { writer, answer: async () => ({ node: name, writer, zones: [] }) }
    nodes.set(name, new DnsRpc({ dns, mesh, membership }))
  }
  return (await nodes.get(through)?.ask({ action }, node))?.node
}

t.test('a request goes to the writer, a check to the node that was asked or named', async (t) => {
  t.equal(await answerer('a', 'c', 'apply'), 'c')
  t.equal(await answerer('a', null, 'plan'), 'b', 'any node with settings can plan')
  t.equal(await answerer('b', 'c', 'check'), 'b')
  t.equal(await answerer('a', 'c', 'check'), 'c')
  t.equal(await answerer('a', 'c', 'check', 'b'), 'b')
  await t.rejects(answerer('a', 'c', 'check', 'a'), { code: 'DNS_NOT_FOUND' })
  await t.rejects(answerer('a', 'd', 'apply'), { code: 'DNS_NO_ANSWER', message: /^d did not answer/ })
})
