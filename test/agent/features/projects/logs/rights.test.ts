import { WITHHOLD } from '../../../../../providers/docker/masking/mask.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { closedServer, rules } from '../../../security/access/fixtures.ts'
import { loggingCluster } from './hosts.ts'
import { collect, open, past } from './reading.ts'

t.test('a reader of one project gets its masked logs, until the right is lost', async (t) => {
  const { access, grant } = await closedServer(t)
  const cluster = await loggingCluster({ access })
  const [ann, ofAll] = [await grant(rules('project shop read')), await grant(rules('project read'))]
  cluster.hosts[1].run('web').say('tried hunter22')
  cluster.hosts[1].run('web', { project: 'shop-2' }).say('of another project')
  t.same(await past(cluster, `token=${ofAll.secret}`), ['n2 tried hunter22'])
  t.same(await past(cluster, `token=${ann.secret}&masked=false`), ['n2 tried ***'])
  const response = await open(cluster, `token=${ann.secret}&follow`)
  const lines = collect(response)
  await until(() => lines.length > 0)
  t.notOk(response.destroyed)
  await ann.change(rules('project shop-2 read'))
  await until(() => response.destroyed, { why: 'the stream is cut' })
})

t.test('a stream shows lines as soon as the secrets of its container are known', async (t) => {
  const { access, grant } = await closedServer(t)
  const cluster = await loggingCluster({ access })
  const { secret } = await grant(rules('project shop read'))
  const [host] = cluster.hosts
  const web = host.run('web')
  host.containers[0] = { ...web.container, mask: WITHHOLD }
  const lines = collect(await open(cluster, `token=${secret}&follow`))
  await until(() => web.followers.size === 1)
  web.say('tried hunter22')
  await until(() => lines.length === 1)
  host.containers[0] = web.container
  web.say('tried hunter22')
  await until(() => lines.length === 2)
  t.same(lines, [`n1 ${WITHHOLD('tried hunter22')}`, 'n1 tried ***'])
})

t.test('readers of one project leave streams to each other, and to those of all projects', async (t) => {
  const { access, grant } = await closedServer(t)
  const cluster = await loggingCluster({ access })
  const admitted = async (short: string): Promise<number> => {
    const { secret } = await grant(rules(short))
    const streams = await Array.fromAsync({ length: 7 }, () => open(cluster, `token=${secret}&follow`))
    return streams.filter((each) => each.resume().statusCode === 200).length
  }
  const callers = ['project shop read', 'project shop operate', 'project shop read', 'project read']
  t.same(await Array.fromAsync(callers, admitted), [6, 6, 0, 4])
})

t.test('a host bounds a reader who asks through several nodes', async (t) => {
  const { access, grant } = await closedServer(t)
  const first = await loggingCluster({ access })
  const second = await loggingCluster({ access }, first.local)
  second.hosts[1].accept = first.hosts[1].accept
  const web = first.hosts[1].run('web').say('hello')
  const [ann, root] = [await grant(rules('project shop read')), await grant(rules('project write'))]
  for (let count = 0; count < 6; count++) collect(await open(first, `token=${ann.secret}&follow`))
  await until(() => web.followers.size === 6)
  t.match(await past(second, `token=${ann.secret}`), [/^n2! it serves 6 logs to you/])
  t.same(await past(second, `token=${root.secret}`), ['n2 hello'])
})
