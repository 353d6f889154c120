import { Socket } from 'node:net'
import { RevokedList } from '../../../agent/cluster/revocation/revoked-list.ts'
import { silent } from '../../consensus/cluster.ts'
import { tempDir } from '../../discovery/temp-dir.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { FakeConsensus } from '../http/fake-consensus.ts'
import { closedServer, rules, startAccess } from './access/fixtures.ts'

/** The same store, as a node sees it whose next `failures` reads fail. */
function unreliable(store: FakeConsensus) {
  const client = {
    failures: 0,
    read: (...args) =>
      client.failures-- > 0 ? Promise.reject(new Error('unreadable')) : store.read(...args),
    watch: store.watch.bind(store),
    propose: store.propose.bind(store),
    status: store.status.bind(store),
    onStatus: store.onStatus.bind(store),
  }
  return client
}

t.test('a host is put out although the first read after its revocation fails', async (t) => {
  const client = unreliable(new FakeConsensus())
  const mesh = { id: 'self', revoked: new Set() }
  const list = new RevokedList(tempDir(t), { client, mesh, log: silent })
  await list.start()
  client.failures = 1
  await list.add({ id: 'stolen', name: 'n2', since: '', keys: [] }, {})
  await until(() => mesh.revoked.size > 0)
  t.same([...mesh.revoked], ['stolen'])
  await list.stop()
})

t.test('a token ends although the first read after its revocation fails', async (t) => {
  const consensus = new FakeConsensus()
  const { secret, revoke } = await (await closedServer(t, { consensus })).grant(rules('agent n1 read'))
  const client = unreliable(consensus)
  const { access } = await startAccess(t, client)
  const isAllowed = () => access.identify(secret, new Socket()).may('agent:read', 'n1')
  await until(isAllowed)
  client.failures = 1
  await revoke()
  t.ok(await until(() => !isAllowed()))
})

t.test('a node refuses every token for as long as it cannot read the rules', async (t) => {
  const consensus = new FakeConsensus()
  const server = await closedServer(t, { consensus })
  const revoked = await server.grant(rules('agent n1 read'))
  const kept = await server.grant(rules('agent n1 read'))
  const client = unreliable(consensus)
  const { access } = await startAccess(t, client)
  const isAllowed = ({ secret }) => access.identify(secret, new Socket()).may('agent:read', 'n1')
  await until(() => isAllowed(revoked) && isAllowed(kept))
  client.failures = Infinity
  await revoked.revoke()
  await until(() => access.lacksRules)
  t.same([revoked, kept].map(isAllowed), [false, false])
  client.failures = 0
  await until(() => isAllowed(kept))
  t.notOk(isAllowed(revoked))
})

t.test('a node that cannot read rules or revocations does not start', async (t) => {
  const client = unreliable(new FakeConsensus())
  client.failures = 2
  const mesh = { id: 'self', revoked: new Set() }
  await t.rejects(new RevokedList(tempDir(t), { client, mesh, log: silent }).start(), /unreadable/)
  await t.rejects(startAccess(t, client, { dataDir: tempDir(t), listenMs: 0 }), /unreadable/)
})
