import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'

t.test('an override decides about the fitness of a node, and ends by itself', async (t) => {
  const { n1 } = await localCluster(t, ['n1'], { lb: { check: ['check:proxy'] } })
  const fitness = async (): Promise<string> => JSON.parse((await n1.run('members', '--json')).out)[0].meta.lb
  const becomes = (wanted: string) => until(async () => (await fitness()) === wanted, { why: fitness })
  const override = (verdict: string) => n1.put(`/api/v1/lb/check?verdict=${verdict}`)
  await n1.put('/v1/agent/check/register', { Name: 'proxy', TTL: '1h', Status: 'passing' })
  await becomes('up')
  await until(() => override('fail').then(async () => (await fitness()) === 'down'))
  await becomes('up')

  await override('keep')
  await n1.put('/v1/agent/check/fail/proxy')
  await until(() => override('keep').then(async () => (await n1.run('leases')).out.includes('critical')))
  t.equal(await fitness(), 'up', 'the check has failed, and the others do not hear of it')
  await becomes('down')
  await t.rejects(override('pass'), /verdict=keep or/)
})
