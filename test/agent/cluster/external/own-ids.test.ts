import { pino } from 'pino'
import type { Test } from 'tap'
import { OwnIds } from '../../../../agent/cluster/external/own-ids.ts'
import { LocalRecord } from '../../../../discovery/catalog/local-record.ts'
import { check, service } from '../../../discovery/catalog/fixtures.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { externalHarness } from '../../http/external-harness.ts'

const NODE = { Node: 'n3', SkipNodeUpdate: true }
const PROMOTION = { ...NODE, Service: { Service: 'cache', Port: 1, Tags: ['primary'] } }

/** The server of n1, and the agent of n3, which runs `cache`. Its `OwnIds` is not started. */
async function setUp(t: Test) {
  const made = await externalHarness(t)
  const { store, consensus, membership } = made
  const log = pino({ level: 'silent' })
  const local = new LocalRecord({ dataDir: tempDir(t) }, { log })
  await local.open({ id: 'n3', name: 'n3', address: '10.0.0.3', meta: {}, incarnation: 1 })
  membership.set('n3')
  local.onChange((record) => store.put(record, 0))
  local.putService(service('cache', { tags: ['standby'], enableTagOverride: true }))
  const ids = new OwnIds({ client: consensus, catalog: store, local, log })
  t.teardown(async () => {
    await ids.stop()
    await local.flush()
  })
  const keys = () => consensus.state.kvList('constellation/catalog/')
  const swept = () => until(() => keys().length === 0, { why: 'nothing is declared' })
  const shown = (name: string) =>
    store.instances(name).map(({ service }) => `${service.tags}:${service.port}`)
  return { ...made, local, ids, keys, swept, shown }
}

t.test('EnableTagOverride lets the catalog set the tags, and nothing else', async (t) => {
  const { ids, local, register, shown, swept } = await setUp(t)
  await ids.start()
  t.equal((await register(PROMOTION)).body, 'true')
  t.same(shown('cache'), ['primary:80'])
  local.removeService('cache')
  t.same(shown('cache'), [])
  await swept()
})

t.test('an agent that was away takes the tags when it is back', async (t) => {
  const { ids, membership, register, shown, swept } = await setUp(t)
  membership.set('n3', { status: 'failed' })
  await register(PROMOTION)
  await ids.start()
  await swept()
  t.same(shown('cache'), ['primary:80'])
})

t.test('tags for a service that went meanwhile never become an instance', async (t) => {
  const { ids, local, membership, register, shown, swept } = await setUp(t)
  membership.set('n3', { status: 'failed' })
  await register(PROMOTION)
  local.removeService('cache')
  t.same(shown('cache'), [])
  await ids.start()
  await swept()
  t.same(shown('cache'), [])
})

t.test('any other write under an id of an agent is refused', async (t) => {
  const { local, register, txn, keys } = await setUp(t)
  local.putService(service('db'))
  local.putCheck(check('disk', ''))
  const Check = { Node: 'n3', CheckID: 'disk' }
  for (const [answer, statusCode] of [
    [await register({ ...NODE, Service: { Service: 'db', EnableTagOverride: true } }), 500],
    [await register({ ...PROMOTION, Check }), 500],
    [await txn([{ Service: { Verb: 'set', Node: 'n3', Service: PROMOTION.Service } }]), 409],
    [await txn([{ Check: { Verb: 'set', Check } }]), 409],
  ] as const) {
    t.equal(answer.statusCode, statusCode)
    t.match(answer.body, /belongs to the agent of node .*: change it there/)
  }
  t.same(keys(), [])
})

t.test('what an agent registers replaces what was declared under its id for good', async (t) => {
  const { ids, local, register, shown, swept } = await setUp(t)
  await ids.start()
  for (const Port of [1, 2]) {
    await register({ ...NODE, Service: { Service: 'db', Port, Tags: ['old'] }, Check: { Name: 'ping' } })
    t.same(shown('db'), [`old:${Port}`])
  }
  local.putService(service('db'))
  local.putCheck(check('ping', 'db'))
  await swept()
  t.same(shown('db'), [':80'])
  local.removeService('db')
  t.same(shown('db'), [])
})
