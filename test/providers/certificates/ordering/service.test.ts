import t from 'tap'
import { MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'

t.test(
  'a name that is ordered by hand is wanted until it is forgotten, and lies among the keys that are backed up',
  async (t) => {
    const world = new World()
    world.wish({ domains: ['example.org'] })
    const orders = await world.service.order(['Bücher.Example.com.', 'WEB.example.com'], {})
    t.match(orders, [{ id: WEB, wantedBy: ['certificates order'] }, { id: 'xn--bcher-kva.example.com' }])
    t.equal(world.consensus.kvList('kept/').length, 2)
    await world.pass(10_000)
    t.match(await world.service.order([WEB], {}), [{ state: 'valid' }])
    await world.pass(10_000)
    t.equal(world.ca.issued.length, 2)
    t.same(await world.service.forget([WEB, 'never.example.com'], {}), [WEB])
    t.equal(await world.status(WEB), undefined)
  },
)

t.test('a request that cannot be met is refused whole', async (t) => {
  const world = new World()
  const { service } = world
  for (const name of [
    '',
    'localhost',
    '10.0.0.1',
    'a_b.example.com',
    'a.*.example.com',
    '../x.y',
    '*.example.com',
  ])
    await t.rejects(service.order([WEB, name], {}), { code: 'ORD_BAD_NAME' }, name)
  await t.rejects(
    service.order(
      Array.from({ length: 1001 }, (_, at) => `n${at}.example.com`),
      {},
    ),
    { code: 'ORD_TOO_MANY' },
  )
  await t.rejects(service.renew([WEB], {}), { code: 'ORD_NOT_WANTED' })
  t.same(await service.orders(), [])
  world.set(null)
  await t.rejects(service.order([WEB], {}), { code: 'ORD_OFF' })
})

t.test('`renew` gives one new certificate, also if it is said twice', async (t) => {
  const world = new World({ validationMs: 2000, reusesAuthorizations: false })
  world.want(WEB)
  await world.pass(10_000)
  await world.service.renew([WEB], {})
  await world.pass(500)
  t.match(await world.service.renew([WEB], {}), [{ state: 'ordering' }])
  await world.pass(10 * MINUTE_MS)
  t.equal(world.ca.issued.length, 2)
})

t.test('a trial asks the staging CA, outlives a holder, and changes nothing', async (t) => {
  const world = new World()
  world.other.behaviour.validationMs = 2000
  world.set({ stagingDirectory: world.other.directoryUrl })
  world.http.fails = (name) => name === 'bad.example.com'
  const results = world.service.trial([WEB, 'bad.example.com', '*.example.com'], new AbortController().signal)
  await world.pass(1000)
  world.kill()
  await world.pass(20_000)
  t.match(await results, [
    { name: '*.example.com', problem: { code: 'name-needs-dns' } },
    { name: 'bad.example.com', problem: { code: 'http-01-broken' } },
    { name: WEB, challenge: 'http-01', isStaged: true, problem: null },
  ])
  t.same([world.ca.accounts, world.other.issued, world.http.published.size], [[], [], 0])
  t.same(world.consensus.kvList('passing/'), [])
})

t.test('a trial without a holder ends with its signal', async (t) => {
  const world = new World()
  world.kill(MINUTE_MS)
  const ended = new AbortController()
  const results = world.service.trial([WEB], ended.signal)
  await world.pass(1000)
  ended.abort()
  t.match(await results, [{ problem: { message: /in time/ } }])
  t.same(world.consensus.kvList('passing/'), [])
})

t.test('a node that lags behind its own write does not show a forgotten name', async (t) => {
  const world = new World()
  world.kill()
  await world.pass(0)
  await world.service.order([WEB], {})
  const { book } = world
  const read = book.read.bind(book)
  let applied = await read('consistent')
  book.read = async (consistency) => {
    if (consistency !== 'stale') applied = await read(consistency)
    return applied
  }
  await world.service.forget([WEB], {})
  t.same(await world.service.orders(), [])
})
