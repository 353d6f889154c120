import t from 'tap'
import { record, service } from '../../../discovery/catalog/fixtures.ts'
import { ASKS, answering, next, proxyOfA } from './fixture.ts'

t.test('the own zone gets all connections until its copy refuses one', async (t) => {
  const { catalog, client } = await proxyOfA(t)
  const servers = { west: await answering(t, 'west'), east: await answering(t, 'east') }
  for (const [node, zone] of Object.entries({ b: 'west', c: 'east' })) {
    const db = service('db', { port: servers[zone].port, tags: [ASKS] })
    catalog.put(record(node, 1, [db], [], { address: '127.0.0.1', meta: { zone } }), 0)
  }
  const ask = async () => next(await client('', 'hello'))
  t.same([await ask(), await ask(), await ask()], ['east', 'east', 'east'])
  servers.east.server.close()
  t.equal(await ask(), 'west')
})
