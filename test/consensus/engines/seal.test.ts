import { heritageOf } from '../../../consensus/engines/era.ts'
import { StateMachine } from '../../../consensus/state/state-machine.ts'
import { type Command, SEALED } from '../../../consensus/state/types.ts'
import { t } from '../../world/tap.ts'
import { get, set, TestCluster } from '../cluster.ts'
import { session } from './hosts.ts'

const SEAL = { type: 'log.seal', members: ['a'], term: 4 } as const

void t.test('a sealed log answers no write, read or renewal, also where it still has a leader', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  const ids = await cluster.found(3)
  for (const command of [session('s'), set('k', 'kept'), SEAL]) await cluster.client('a').propose(command)
  for (const client of ids.map((id) => cluster.client(id))) {
    await t.rejects(client.propose(set('k', 'no')), { code: 'CST_NO_LEADER' })
    await t.rejects(client.read('consistent'), { code: 'CST_NO_LEADER' })
    await t.rejects(client.renewSession('s', { timeoutMs: 100 }), { code: 'CST_NO_LEADER' })
    t.equal(await get(client, 'k', 'stale'), 'kept')
  }
})

void t.test(
  'the seal is in a snapshot, and later entries do not change what the next log begins with',
  async (t) => {
    const record = (sequence: number, command: Command) => ({
      origin: 'o',
      acknowledged: 1,
      at: sequence,
      sequence,
      command,
    })
    const early = new StateMachine()
    early.apply(1, record(1, set('k', 'kept')))
    early.apply(2, record(2, SEAL))
    const late = await StateMachine.restore(early.snapshot())
    t.equal(late.apply(3, record(3, set('k', 'no'))).result.error, SEALED)
    t.same(
      late.apply(4, record(1, set('k', 'kept'))).result,
      { index: 1, ok: true },
      'a repeated write learns that it counted',
    )
    const bytes = async (state: StateMachine) =>
      Buffer.concat([...(await heritageOf(state, { ...SEAL, index: 2 })).state.snapshot()])
    t.same(await bytes(late), await bytes(early))
  },
)
