import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import { ReportCache } from '../../../discovery/mesh/report-cache.ts'
import { NodeReports, OVERLOADED_REPORT } from '../../../discovery/mesh/reports.ts'
import { t } from '../../world/tap.ts'
import { FakeNetwork } from '../fake-mesh.ts'
import { fakeReports } from '../fake-reports.ts'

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

  const askSlowly = () => a.ask('b', 'slow', null, { timeoutMs: 400, isPatient: true })
  b.offer('slow', (_question, _from, signal) => sleep(600, 'done', { signal }))
  await t.rejects(askSlowly(), { cause: { name: 'AbortError' } })
  b.offer(OVERLOADED_REPORT, () => true)
  t.equal(await askSlowly(), 'done', 'an overloaded node gets more time')
  t.throws(() => b.offer('echo', () => null), /twice/)
})

t.test('askAll names the nodes that fail, lack the report, are unreachable or answer nonsense', async (t) => {
  const network = new FakeNetwork()
  const ids = ['self', 'fails', 'older', 'nonsense', 'sound']
  const meshes = ids.map((id) => network.add(id))
  const [self, fails, , nonsense, sound] = meshes.map((mesh) => new NodeReports({ mesh }))
  await Promise.all(meshes.map((mesh) => mesh.start()))
  t.teardown(() => Promise.all(meshes.map((mesh) => mesh.stop())))
  for (const mesh of meshes.slice(1)) await meshes[0].dial(mesh.advertise)
  for (const each of [self, sound]) each.offer('length', (question) => String(question).length)
  fails.offer('length', () => Promise.reject(new Error('broken')))
  nonsense.offer('length', () => 'long')
  const { answers, missing } = await self.askAll(
    [...ids, 'away'].map((id) => ({ id })),
    {
      name: 'length',
      question: ({ id }) => id,
      read: (answer) => {
        if (typeof answer !== 'number') throw Object.assign(new Error('no number'), { code: 'NAN' })
        return answer
      },
      timeoutMs: 500,
    },
  )
  t.strictSame(
    [...answers].map(([{ id }, length]) => `${id} ${length}`),
    ['self 4', 'sound 5'],
  )
  t.strictSame(
    [...missing].map(([{ id }, error]) => `${id} ${Object(error).code}`),
    ['fails MSH_REMOTE', 'older MSH_REMOTE', 'nonsense NAN', 'away MSH_UNREACHABLE'],
  )
})

t.test('askAll asks a bounded number at a time, and nobody after an abort', async (t) => {
  const open: (() => void)[] = []
  const reports = fakeReports((_id, _name, _question, { timeoutMs, signal }) => {
    t.ok(timeoutMs === 1 && signal === abort.signal, 'each request gets the limits')
    return new Promise<void>((resolve) => open.push(resolve))
  })
  const abort = new AbortController()
  const asking = reports.askAll(
    [...'abcde'].map((id) => ({ id })),
    {
      name: 'any',
      question: () => null,
      read: () => true,
      concurrency: 2,
      timeoutMs: 1,
      signal: abort.signal,
    },
  )
  await turn()
  t.equal(open.length, 2)
  open[1]()
  await turn()
  t.equal(open.length, 3, 'a node that hangs holds up no other')
  abort.abort()
  for (const answer of open) answer()
  const { answers, missing } = await asking
  t.strictSame(
    [answers, missing].map((map) => [...map.keys()].map(({ id }) => id).join('')),
    ['abc', 'de'],
  )
})

t.test('the cache asks when a report is old or its version changes, and never twice at a time', async (t) => {
  let [now, asked, answers] = [0, 0, 0]
  const cache = new ReportCache<{ id: string }, number>({ ask: async () => ++asked, now: () => now })
  const refresh = (version: string, ids = ['a']) =>
    cache.refresh(
      ids.map((id) => ({ id })),
      () => answers++,
      () => ({ version, ageMsMax: 100 }),
    )
  await Promise.all([refresh('1'), refresh('2')])
  now = 99
  await refresh('1')
  t.same([cache.get('a'), answers], [1, 1])
  now = 100
  await refresh('1')
  await refresh('2')
  t.same([cache.get('a'), answers], [3, 3])
  await refresh(
    '2',
    Array.from({ length: 200 }, (_, i) => `n${i}`),
  )
  t.strictSame([cache.get('a'), cache.get('n128'), asked], [null, null, 3 + 128])
})
