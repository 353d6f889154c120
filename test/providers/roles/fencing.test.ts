import { pino } from 'pino'
import t, { type Test } from 'tap'
import type { SessionSpec } from '../../../consensus/client.ts'
import { LocalRecord } from '../../../discovery/catalog/local-record.ts'
import { APPLY, OwnCopies } from '../../../providers/roles/replication/own-copies.ts'
import { leaseKey, SetRecords } from '../../../providers/roles/replication/records.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { FakeConsensus } from '../../agent/http/fake-consensus.ts'
import { service } from '../../discovery/catalog/fixtures.ts'
import { tempDir } from '../../discovery/temp-dir.ts'
import { lacking, redisCall, Servers } from '../../real/roles/servers.ts'
import { ACCESS, record } from './fixtures.ts'

const log = pino({ level: 'silent' })
const signal = new AbortController().signal

/** A store in which `take` gives the lease of `db` a new fencing token. */
async function leased() {
  const client = new FakeConsensus()
  const session = {
    id: 's',
    name: '',
    node: 'n1',
    ttl: '',
    expiresAfterMs: 0,
    lockDelayMs: 0,
    behavior: 'release',
    nodeChecks: [],
    serviceChecks: [],
  } as const satisfies SessionSpec
  await client.propose({ type: 'session.create', session })
  let turns = 0
  const take = async (): Promise<number> => {
    const value = Buffer.from(String(turns++))
    return (await client.propose({ type: 'kv.acquire', key: leaseKey('db'), value, flags: 0n, session: 's' }))
      .index
  }
  return { client, take }
}

t.test(
  'only the holder records a set, and the restore of an older snapshot does not undo that',
  async (t) => {
    const { client, take } = await leased()
    const records = new SetRecords({ backedUp: 'b/', transient: 't/' }, { client, log })
    t.equal(records.get('db'), undefined)
    await records.start()
    t.teardown(() => records.stop())
    const now = async () => records.refresh(signal).then(() => [records.get('db'), records.isWhole('db')])
    const [former, token] = [await take(), await take()]
    await t.rejects(records.write('db', record('forming'), former, signal), { code: 'ROL_REFUSED' })
    t.same(await now(), [null, true])
    await records.write('db', record('formed'), token, signal)
    await client.propose({ type: 'kv.delete', key: 'b/db' })
    t.same(await now(), [record('formed'), false])
    await records.forget('db', {})
    t.same(await now(), [null, true])
    await client.propose({ type: 'kv.set', key: 'b/db', value: Buffer.from('of a later release'), flags: 0n })
    t.match(await now(), [{ stage: 'formed' }, false])
  },
)

async function ownRedis(t: Test) {
  const servers = new Servers(t)
  const [redis, sentinel, master] = [
    await servers.redis('redis', ''),
    await servers.redis('sentinel', ''),
    await servers.redis('redis', ''),
  ]
  await Promise.all([redis, sentinel, master].map((server) => server.start()))
  const { client, take } = await leased()
  const local = new LocalRecord({ dataDir: tempDir(t) }, { log })
  await local.open({ id: 'a', name: 'a', address: '127.0.0.1', meta: {}, incarnation: 1 })
  const reporters = new Map<string, (question: unknown, from: string, signal: AbortSignal) => unknown>()
  const quorum = { isThere: true }
  new OwnCopies({
    ...{ local, access: ACCESS, timers: systemClock },
    reports: { offer: (name, reporter) => void reporters.set(name, reporter) },
    client: {
      read: (how) =>
        quorum.isThere || how === 'stale' ? client.read(how) : Promise.reject(new Error('no leader')),
    },
  })
  const follow = async (fencingToken: number, options = '') => {
    const tags = [`constellation.replicate=redis,sentinel=${sentinel.port}${options}`]
    local.putService(service('db', { address: '127.0.0.1', port: redis.port, tags }))
    await local.flush()
    const order = { action: 'follow', master: `127.0.0.1:${master.port}` }
    const refusal = await reporters.get(APPLY.name)?.({ id: 'db', fencingToken, order }, 'b', signal)
    return [Object(refusal).why, ((await redisCall(redis, 'role')) as unknown[])[0]]
  }
  return { redis, take, follow, quorum }
}

t.test(
  'the agent of a copy checks each order again',
  { skip: lacking('redis-server', 'Debian') },
  async (t) => {
    const { redis, take, follow, quorum } = await ownRedis(t)
    const [former, token] = [await take(), await take()]
    t.same(await follow(former), ['the lease has passed on', 'master'])
    t.same(await follow(token, ',dry-run'), ['its label asks for a dry run', 'master'])
    quorum.isThere = false
    t.same(await follow(token), ['no leader', 'master'])
    quorum.isThere = true
    await redisCall(redis, 'set', 'late', 'write')
    t.same(await follow(token), ['it has data', 'master'])
    t.equal(await redisCall(redis, 'del', 'late'), 1, 'and writes go on')
    t.same(await follow(token), [undefined, 'slave'])
  },
)
