import t from 'tap'
import { NodeReports } from '../../../discovery/mesh/reports.ts'
import { FakeNetwork } from '../fake-mesh.ts'

t.test('a node asks another, or itself, for a report by name', async (t) => {
  const network = new FakeNetwork()
  const [one, two] = [network.add('a'), network.add('b')]
  const [a, b] = [new NodeReports({ mesh: one }), new NodeReports({ mesh: two })]
  await Promise.all([one.start(), two.start()])
  t.teardown(() => Promise.all([one.stop(), two.stop()]))
  await one.dial(two.advertise)
  const options = { timeoutMs: 10_000 }
  b.offer('echo', (question, from) => ({ question, from }))
  t.same(await a.ask('b', 'echo', [1], options), { question: [1], from: 'a' })
  t.same(await b.ask('b', 'echo', 'x', options), { question: 'x', from: 'b' })
  await t.rejects(a.ask('b', 'other', null, options), { code: 'MSH_REMOTE' })
  await t.rejects(one.request('b', 'report', Buffer.from('{'), options), { code: 'MSH_REMOTE' })
  t.throws(() => b.offer('echo', () => null), /twice/)
})
