import { ACCESS_PREFIX } from '../../../consensus/client.ts'
import { RulesFence } from '../../../consensus/replica/rules-fence.ts'
import { t } from '../../world/tap.ts'
import { set, TestCluster } from '../cluster.ts'

const TOKEN = `${ACCESS_PREFIX}token/a`

t.test('only an entry that may change the rules outdates them, from its append on', async (t) => {
  for (const [command, outdates] of [
    [set('app/a', ''), false],
    [{ type: 'kv.deleteTree', prefix: 'app/' }, false],
    [{ type: 'kv.txn', operations: [{ verb: 'delete', key: 'const' }] }, false],
    [{ type: 'session.destroy', id: 's' }, false],
    [set(TOKEN, ''), true],
    [{ type: 'kv.deleteTree', prefix: '' }, true],
    [{ type: 'kv.txn', operations: [{ verb: 'delete', key: TOKEN }] }, true],
    [{ type: 'kv.txn', operations: [{ verb: 'delete-tree', key: 'const' }] }, true],
    [{ type: 'restore.commit', id: 'r', parts: 1, crc: 0 }, true],
  ]) {
    const fence = new RulesFence()
    t.ok(fence.isCurrent(5, 1, 5))
    fence.queued(command)
    fence.appended(6)
    t.strictSame([fence.isCurrent(5, 1, 9), fence.isCurrent(6, 1, 9)], [!outdates, true], command.type)
  }
})

t.test('a leader that returns vouches for nothing that others may have appended', async (t) => {
  const fence = new RulesFence()
  t.strictSame(
    [fence.isCurrent(5, 1, 5), fence.isCurrent(5, 3, 8), fence.isCurrent(8, 3, 9)],
    [true, false, true],
  )
})

t.test('writes ask for the rules once after a change, and not otherwise', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  await cluster.found(1)
  const client = cluster.client(await cluster.leader())
  let rechecks = 0
  const guard = {
    index: 0,
    async recheck() {
      rechecks++
      guard.index = (await client.read('default')).view.appliedIndex
    },
  }
  for (const expected of [1, 2]) {
    await client.propose(set(TOKEN, `${expected}`))
    for (let i = 0; i < 5; i++) await client.propose(set('k', `${i}`), { guard })
    t.equal(rechecks, expected)
  }
})
