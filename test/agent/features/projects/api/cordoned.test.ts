import t from 'tap'
import { fileOf, OPEN, service } from '../domains/sites.ts'
import { projectServer, requestOf } from './server.ts'

const FAILING = { url: 'http://a.test/', node: 'n1', fault: 'answers 503' }

t.test('a route that fails names the cordon, if no other host has a copy', async (t) => {
  const causesWith = async (file: string, hosts: string[], visits: object[] = [FAILING]) => {
    const { context, root, run } = await projectServer(t)
    const copies = { min: hosts.length, max: hosts.length }
    await run(requestOf(file, { placement: { on: { kind: 'nodes', nodes: hosts }, copies } }))
    const cluster = context.clusterOf()
    const nodes = cluster.nodes.map((each) => ({ ...each, isCordoned: each.name === 'n1' }))
    Object.assign(context, { clusterOf: () => ({ ...cluster, nodes }), visit: async () => visits })
    return (await root('GET /api/v1/projects/shop/routes')).json().routes.map(({ closed }) => closed)
  }
  t.match(await causesWith(OPEN, ['n1']), [/^n1 is cordoned.*uncordon n1/])
  t.same(await causesWith(fileOf(service('web')), ['n1']), [undefined], 'nothing is routed')
  t.same(await causesWith(OPEN, ['n1', 'n2']), [undefined])
  t.same(
    await causesWith(
      OPEN,
      ['n1'],
      [
        { ...FAILING, fault: null },
        { ...FAILING, closed: 'no login' },
      ],
    ),
    [undefined, 'no login'],
  )
})
