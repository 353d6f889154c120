// @long: run by `npm run test:long`

import t from 'tap'
import { until } from '../../../until.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'

/** Does what systemd does at a shutdown. */
async function shutDown(node: LocalNode): ReturnType<LocalNode['run']> {
  const result = await node.run('__hand-over', '--http-addr', `unix://${node.config.dataDir}.sock`)
  await node.stop()
  return result
}

async function shows(node: LocalNode, roles: string): Promise<void> {
  const look = async (): Promise<string> =>
    JSON.parse((await node.run('members', '--json')).out)
      .map(({ role, cordoned }) => (cordoned ? 'drained' : role))
      .join()
  await until(async () => (await look()) === roles, { why: () => [roles, look()] })
}

t.test('two hosts with one vote shut down', async (t) => {
  const { n1, n2 } = await localCluster(t, ['n1', 'n2'], ({ cluster, http, data_dir }) => ({
    cluster: { ...cluster, bootstrap_expect: cluster.join.length === 0 ? 1 : 0 },
    http: { ...http, socket: `${data_dir}.sock` },
  }))
  await shows(n2, 'leader,learner')
  t.match(await n1.run('__hand-over'), { code: 1, err: 'sudo' }, 'only root may ask')

  t.match(await shutDown(n1), { code: 0, err: /n1 goes down after [\d.]+ s\n$/ })
  t.match(await n2.run('kv', 'put', 'a', 'b'), { code: 0 }, 'the vote has moved to the host that stays')
  await n2.stop()
  await n1.start()
  const checks = await until(
    async () => (await fetch(`http://${n1.address}/v1/health/node/n1?stale`)).json(),
    { within: 60_000 },
  )
  t.same(
    checks.map(({ CheckID }) => CheckID),
    ['serfHealth'],
    'a host that boots without a quorum receives traffic',
  )
  await n2.start()
  await shows(n1, 'learner,leader')

  for (const { err } of await Promise.all([n1, n2].map(shutDown)))
    t.match(err, /^n\d goes down after/, 'together they move nothing')
  for (const node of [n1, n2]) await node.start()
  await shows(n1, 'learner,leader')
})
