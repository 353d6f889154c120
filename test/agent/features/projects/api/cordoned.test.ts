import t from 'tap'
import { whyCordoned } from '../../../../../agent/features/projects/serving/cordoned.ts'
import { fileOf, OPEN, service } from '../domains/sites.ts'
import { projectServer, requestOf } from './server.ts'

t.test('a cordon is the cause of a failing route only if no other host has a copy', async (t) => {
  const causeWith = async (file: string, hosts: string[]) => {
    const { context, run } = await projectServer(t)
    const copies = { min: hosts.length, max: hosts.length }
    await run(requestOf(file, { placement: { on: { kind: 'nodes', nodes: hosts }, copies } }))
    const cluster = context.clusterOf()
    const nodes = cluster.nodes.map((each) => ({ ...each, isCordoned: each.name === 'n1' }))
    return whyCordoned('shop', { ...cluster, nodes })
  }
  t.match(await causeWith(OPEN, ['n1']), /^n1 is cordoned.*uncordon n1/)
  t.equal(await causeWith(fileOf(service('web')), ['n1']), null, 'nothing is routed')
  t.equal(await causeWith(OPEN, ['n1', 'n2']), null)
})
