import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { localCluster } from '../local-cluster.ts'
import { installedHost } from './doctor-host.ts'
import { inProcess, runInProcess } from './run.ts'

t.test('one command takes a dead host out of the members, the Raft group and the cordons', async (t) => {
  const { n1, n3 } = await localCluster(t, ['n1', 'n2', 'n3'])
  t.match(await n1.run('forget', 'n3'), { code: 1, err: /"n3" is alive/ })
  t.match(await n1.run('forget', 'n9'), { code: 1, err: /there is no node "n9"/ })
  await n1.run('cordon', 'n3')
  await n3.stop()
  // The leader refuses for as long as it has recently heard from the node.
  await until(async () => (await n1.run('forget', 'n3')).out === 'forgotten: n3\n', { within: 30_000 })
  await until(async () => !/^n3 /m.test((await n1.run('members')).out))
  t.match(JSON.parse((await n1.run('members', '--json')).out), [{ name: 'n1' }, { name: 'n2' }])
})

t.test('it finishes a partial removal, stops at a refusal, and spares a successor', async (t) => {
  const { agent, answers } = await installedHost(t)
  const forget = (): ReturnType<typeof inProcess> => inProcess('forget', 'n3', '--http-addr', agent.address)
  const dead = { name: 'n3', id: 'old', status: 'failed' }
  answers['GET /api/v1/nodes'] = { body: JSON.stringify([dead]) }
  answers['DELETE /api/v1/raft/peers/old'] = { status: 409, body: 'less than a quorum' }
  t.match(await forget(), { code: 1, err: /less than a quorum/ })
  answers['DELETE /api/v1/raft/peers/old'] = { body: '{}' }
  answers['PUT /v1/agent/force-leave/n3?prune'] = { status: 500, body: "agent: No node found with name 'n3'" }
  t.match(await forget(), { code: 0 }, 'only the Raft group knew it')
  answers['PUT /v1/agent/force-leave/n3?prune'] = { status: 403 }
  t.match(await forget(), { err: /403/ })
  answers['GET /api/v1/nodes'] = { body: JSON.stringify([{ name: 'n3', id: 'new', status: 'alive' }, dead]) }
  answers['DELETE /api/v1/raft/peers/old'] = { status: 404 }
  answers['PUT /v1/agent/force-leave/old?prune'] = { body: '' }
  t.match(await forget(), { code: 0 }, 'only gossip knew it, and a new host has its name')
  const unnamed = { name: 'old', id: 'old', status: 'unknown' }
  answers['GET /api/v1/nodes'] = {
    body: JSON.stringify([{ name: 'n3', id: 'new', status: 'alive' }, unnamed]),
  }
  answers['DELETE /api/v1/raft/peers/n3'] = { body: JSON.stringify(unnamed) }
  t.match(await forget(), { code: 0 }, 'only the Raft group knew it, and a new host has its name')
})

t.test('it names what the host has before it acts, and asks only on a terminal', async (t) => {
  const { agent, answers } = await installedHost(t)
  const forget = (input?: string, ...flags: string[]) =>
    runInProcess(
      ['forget', 'n3', '--http-addr', agent.address, ...flags],
      input ? { input, isTyped: true } : {},
    )
  const belongings = [{ state: 'needed', text: 'the only backups', steps: [] }]
  const list = 'GET /api/v1/belongings?node=n3&disk=false'
  answers[list] = { body: JSON.stringify({ node: 'n3', belongings, next: ['add a target'] }) }
  answers['GET /api/v1/nodes'] = { body: JSON.stringify([{ name: 'n3', id: 'old', status: 'failed' }]) }
  answers['PUT /v1/agent/force-leave/n3?prune'] = {}
  t.match(await forget('no\n'), { out: /the only backups\nType "n3"/, err: /nothing has changed/ })
  t.same(
    agent.seen.filter(({ method }) => method !== 'GET'),
    [],
  )
  t.match(await forget('n3\n'), { code: 0 })
  for (const done of [await forget(), await forget('no\n', '--yes')])
    t.match(done, { code: 0, out: /^forgotten: n3\n$/, err: /the only backups.*add a target\n$/s })
  answers[list] = { status: 403 }
  t.match(await forget(), { code: 0, err: /unknown .*403/ })
})
