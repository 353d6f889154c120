import { setImmediate as turn } from 'node:timers/promises'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { LocalRecord } from '../../../discovery/catalog/local-record.ts'
import { RoleChecks } from '../../../providers/roles/checks.ts'
import type { RoleAnswer, RoleDriver } from '../../../providers/roles/driver.ts'
import { RoleError } from '../../../providers/roles/errors.ts'
import { targetOf } from '../../../providers/roles/places.ts'
import { service } from '../../discovery/catalog/fixtures.ts'
import { tempDir } from '../../discovery/temp-dir.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { ACCESS } from './fixtures.ts'

const log = pino({ level: 'silent' })
const WISH = 'constellation.role=redis'
const PRIMARY: RoleAnswer = { role: 'primary', words: 'primary' }
const silence = (): Promise<RoleAnswer> => new Promise(() => {})

/** Role checks of a database that gives the answers of `next`, and then that of `usual`. */
async function checked(t: Test, dataDir = tempDir(t)) {
  const timers = new FakeTimers()
  const local = new LocalRecord({ dataDir }, { log })
  const database = {
    usual: PRIMARY,
    next: [] as (() => Promise<RoleAnswer>)[],
    connections: [] as AbortSignal[],
    hasSet: false,
  }
  const driver: RoleDriver = () => async (_target, signal) => {
    database.connections.push(signal)
    return async () => database.next.shift()?.() ?? database.usual
  }
  const load = async () => ({ driver })
  const checks = new RoleChecks({
    ...{ local, timers, log, access: ACCESS, hasSet: () => database.hasSet },
    catalog: { instances: () => [], synced: true },
    drivers: { redis: load, mongodb: load, postgresql: load },
  })
  await local.open({ id: 'a', name: 'a', address: '10.0.0.1', meta: {}, incarnation: 1 })
  t.teardown(async () => {
    await checks.stop()
    await local.flush()
    local.close()
  })
  const tags = () =>
    local
      .record()
      .services.get('db')
      ?.tags.filter((tag) => !tag.includes('='))
  const history: string[] = []
  local.onChange(() => history.at(-1) === String(tags()) || history.push(String(tags())))
  const pass = async (ms = 0): Promise<void> => {
    await turn()
    for (let left = ms; left > 0; left -= 100) {
      timers.advance(100)
      await turn()
    }
  }
  const register = (tags = [WISH], port = 1) => local.putService(service('db', { tags, port }))
  return {
    local,
    checks,
    database,
    tags,
    history,
    pass,
    register,
    check: () => local.record().checks.get('_role:db'),
  }
}

t.test('the tag follows the answer over one connection, and no registration overrides it', async (t) => {
  const { checks, database, tags, pass, register, check, local } = await checked(t)
  await checks.start()
  register([WISH, 'replica', 'x'])
  t.same(tags(), ['x'])
  await pass()
  t.same([tags(), check()?.status], [['x', 'primary'], 'passing'])
  register([WISH, 'x'])
  t.same(tags(), ['x', 'primary'])
  local.removeCheck('_role:db')
  database.usual = { role: 'replica', words: 'replica of b' }
  await pass(2000)
  t.same([tags(), check()?.output, database.connections.length], [['x', 'replica'], 'replica of b', 1])
  register([WISH], 2)
  t.same(tags(), [], 'another port is another database')
  register(['primary'])
  await pass()
  t.same([tags(), check()], [['primary'], undefined], 'without the wish the tags belong to the registration')
  t.ok(database.connections.every(({ aborted }) => aborted))
})

t.test('one lost connection or one late answer changes nothing, and two take the tag', async (t) => {
  const { checks, database, history, pass, register, check } = await checked(t)
  await checks.start()
  register()
  await pass()
  const busy = () => Promise.reject(new RoleError('ROL_BUSY', 'BUSY'))
  for (const next of [[() => Promise.reject(new Error('reset'))], [silence], [busy, busy, busy]]) {
    database.next = next
    await pass(5000)
    t.same([database.next, history], [[], ['', 'primary']])
  }
  database.next = [silence, silence, silence]
  await pass(7000)
  t.match(check(), { status: 'critical', output: 'no role: no answer within 3 s' })
  await pass(4000)
  t.same(history, ['', 'primary', '', 'primary'])
})

t.test('a refused login is a warning, and is not repeated at once', async (t) => {
  const { checks, database, pass, register, check } = await checked(t)
  database.next = [() => Promise.reject(new RoleError('ROL_LOGIN', 'it refuses the login'))]
  await checks.start()
  register()
  await pass(4000)
  t.same([check()?.status, checks.refusals().map(({ why }) => why)], ['warning', ['it refuses the login']])
  await pass(1200)
  t.same([check()?.status, checks.refusals()], ['passing', []])
})

t.test('the tag on disk does not count after a crash', async (t) => {
  const dataDir = tempDir(t)
  const first = await checked(t, dataDir)
  await first.checks.start()
  first.register()
  await first.pass()
  await first.local.flush()
  t.same(first.tags(), ['primary'])
  t.same((await checked(t, dataDir)).tags(), [])
})

t.test('a copy that waits to join a set is no primary, unless it is the one with the data', async (t) => {
  const { checks, database, tags, pass, register, check } = await checked(t)
  await checks.start()
  register(['constellation.replicate=redis'])
  for (const [alone, hasSet, expected] of [
    ['empty', false, [[], 'warning']],
    ['used', false, [['primary'], 'passing']],
    ['used', true, [[], 'critical']],
  ] as const) {
    Object.assign(database, { usual: { ...PRIMARY, alone }, hasSet })
    await pass(600)
    t.same([tags(), check()?.status], expected)
  }
})

t.test('a reason of another kind is news, and one with other figures is not', async (t) => {
  const { checks, database, pass, register, local } = await checked(t)
  await checks.start()
  register()
  const puts = t.capture(local, 'putCheck', local.putCheck)
  const isNews = async (words: string): Promise<boolean> => {
    database.usual = { role: null, words }
    await pass(600)
    return puts().some(({ args }) => args[1]?.isNews)
  }
  await isNews('Redis loads its data')
  t.equal(await isNews('connect ECONNREFUSED 10.0.0.1:9'), true)
  t.equal(await isNews('connect ECONNREFUSED 10.0.0.1:10'), false)
})

t.test('a container that does not run is said to be so', async (t) => {
  const container = service('db', { source: { kind: 'docker', id: 'c', name: 'db-1' } })
  const target = (isRunning: boolean) =>
    targetOf(container, 1, {
      ...ACCESS,
      containerNetwork: () => ({ isHost: false, chosenPorts: [], isRunning }),
    })
  await t.rejects(target(false), { message: 'its container does not run' })
  await t.rejects(target(true), { message: 'this host does not reach its port 1' })
})
