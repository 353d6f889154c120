// @long: run by `npm run test:long`

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster, ms } from './cluster.ts'
import { lacking, redisCall, redisClient, type Server, Servers } from './roles/servers.ts'
import { found, ownRange, primaryAddress, register, rolesOf, settled, tagged } from './roles/views.ts'
import { type Connection, writeThrough } from './roles/writer.ts'

const password = 'correct-horse-battery'

interface Copy {
  readonly agent: AgentProcess
  readonly redis: Server
  readonly sentinel: Server
}

const call = ({ port }: Server, command: string, ...args: readonly (string | number)[]) =>
  redisCall({ port, password }, command, ...args)
const roleOf = async ({ redis }: Copy): Promise<unknown> => ((await call(redis, 'role')) as unknown[])[0]

t.setTimeout(240_000)

t.test('Redis with Sentinel', { timeout: 240_000, skip: lacking('redis-server', 'Debian') }, async (t) => {
  const servers = new Servers(t)
  const cluster = await Cluster.create(t)
  const logins = join(cluster.folder, 'logins')
  const [n1, n2, n3] = (await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: { ...ownRange(Number(name[1])), CONSTELLATION_PROVIDERS_ROLES_LOGIN_DIR: logins },
  }))) as [AgentProcess, AgentProcess, AgentProcess]
  const copies: Copy[] = []
  for (const agent of [n1, n2, n3, n1, n2]) {
    const [redis, sentinel] = [
      await servers.redis('redis', password),
      await servers.redis('sentinel', password),
    ]
    copies.push({ agent, redis: await redis.start(), sentinel: await sentinel.start() })
  }
  const [later, used] = copies.splice(3) as [Copy, Copy]
  const addresses = [...copies, later, used].flatMap(({ redis, sentinel }) =>
    [redis, sentinel].map(({ port }) => `127.0.0.1:${port}`),
  )
  const writeLogin = (secret: string) =>
    writeFileSync(join(logins, 'cache'), `password=${secret}\nto=${addresses}\n`)
  const label = ({ agent, redis, sentinel }: Copy, more = '') =>
    register(agent, 'cache', redis.port, [
      `constellation.replicate=redis,sentinel=${sentinel.port}${more}`,
      'constellation.any=true',
    ])
  const copyAt = (port: number): Copy => copies.find(({ redis }) => redis.port === port) as Copy
  mkdirSync(logins)
  await cluster.start()

  await t.test('a wrong password is a finding of one line, and the right one needs no restart', async (t) => {
    writeLogin('a-wrong-one')
    await label(copies[0] as Copy, ',dry-run')
    const seen = await until(async () => (await found(n1, 'role-login'))[0])
    t.match(
      seen,
      /^n1 cannot ask "cache-\d+" for its role: it refuses the login \(WRONGPASS .*\); correct .*logins\/cache$/,
    )
    writeLogin(password)
    await until(async () => (await found(n1, 'role-login')).length === 0)
  })

  await t.test('a dry run shows the plan and changes nothing', async (t) => {
    for (const copy of copies) await label(copy, ',dry-run')
    await until(async () => {
      const { replication } = await rolesOf(n2, 'cache')
      return replication?.steps.length === 9 && replication.holder
    })
    const { out } = await runCli(n3, ['roles', 'cache'])
    t.match(
      out,
      /the set of cache is unformed; dry run, nothing is changed\n {2}1\. record that the set is made on n1\//,
    )
    t.match(out, /5\. make n2\/cache-\d+ follow 127\.0\.0\.1:\d+/)
    // Each look of the holder is one CLIENT LIST, and nobody else looks meanwhile.
    const looks = async () =>
      Number(
        /client\|list:calls=(\d+)/.exec(
          String(await call((copies[0] as Copy).redis, 'info', 'commandstats')),
        )?.[1],
      )
    const before = await looks()
    await until(async () => (await looks()) >= before + 2)
    for (const { redis, sentinel } of copies) {
      t.notMatch(await call(redis, 'info', 'commandstats'), /replicaof|config\|set|config\|rewrite/)
      t.same(await call(sentinel, 'sentinel', 'masters'), [])
    }
    t.same(await tagged(n1, 'cache', 'primary'), [], 'no copy is offered to writers')
  })

  const isWatched = async (): Promise<void> => {
    await settled(n1, 'cache', copies.length - 1)
    const knows = async ({ sentinel }: Copy): Promise<boolean> => {
      const lists = await Promise.all(
        ['replicas', 'sentinels'].map(
          (what) => call(sentinel, 'sentinel', what, 'cache') as Promise<string[][]>,
        ),
      )
      return lists.every(
        (list) =>
          list.length === copies.length - 1 &&
          list.every(
            (each) =>
              !/down|disconnected|,err,/.test(
                String(each).replace('down-after', '').replace('link-down', ''),
              ),
          ),
      )
    }
    for (const copy of copies)
      await until(() => knows(copy), { within: 60_000, why: 'each Sentinel knows all copies' })
  }

  await t.test('the label forms the set', async (t) => {
    const begun = performance.now()
    for (const copy of copies) await label(copy)
    await isWatched()
    t.comment(`formed after ${ms(performance.now() - begun)}`)
    t.same(await Promise.all(copies.map(roleOf)), ['master', 'slave', 'slave'])
    t.match((await rolesOf(n3, 'cache')).replication, {
      stage: 'formed',
      steps: [],
      waitingFor: null,
      problems: [],
    })
  })

  const clientAt = async (agent: AgentProcess): Promise<() => Promise<Connection>> => {
    const place = await primaryAddress(agent, 'cache')
    return async () => {
      const client = await redisClient({ ...place, password })
      return {
        write: (number) => client.sadd('numbers', number),
        read: async () => (await client.smembers('numbers')).map(Number),
        close: () => client.disconnect(),
      }
    }
  }
  const movedFrom = (old: Copy, agent: AgentProcess) =>
    until(
      async () => {
        const ports = await tagged(agent, 'cache', 'primary')
        return ports.length === 1 && ports[0] !== old.redis.port
      },
      { within: 90_000 },
    )

  await t.test('a client writes through SENTINEL FAILOVER, while the former master lingers', async (t) => {
    const old = copyAt(await settled(n1, 'cache', 2))
    await writeThrough(t, 'Redis, switchover', await clientAt(n2), async () => {
      await call(old.sentinel, 'sentinel', 'failover', 'cache')
      await movedFrom(old, n2)
      t.equal(await roleOf(old), 'master', 'the tag has moved before the Sentinels reconfigure it')
    })
    await isWatched()
  })

  await t.test(
    'a client writes through a kill -9, and the former master never gets the tag back',
    async (t) => {
      const old = copyAt(await settled(n1, 'cache', 2))
      const agent = old.agent === n1 ? n2 : n1
      await writeThrough(t, 'Redis, kill -9', await clientAt(agent), async () => {
        await old.redis.end()
        await movedFrom(old, agent)
      })
      const changes = () =>
        old.agent
          .log()
          .filter(({ instance, role }) => instance !== undefined && role !== undefined)
          .map(({ role }) => role)
      const before = changes().length
      await old.redis.start()
      t.equal(await roleOf(old), 'master', 'it comes back as a master')
      await settled(old.agent, 'cache', 2)
      t.same(
        changes()
          .slice(before)
          .filter((role) => role === 'primary'),
        [],
      )
    },
  )

  await t.test('the lease passes on when its holder dies, and the roles return with the agent', async (t) => {
    const first = await settled(n1, 'cache', 2)
    const holderAt = async (agent: AgentProcess) => (await rolesOf(agent, 'cache')).replication?.holder
    const holder = cluster.agent(await until(() => holderAt(n1)))
    await holder.kill()
    await until(async () => ((await holderAt(holder === n1 ? n2 : n1)) ?? holder.name) !== holder.name)
    await cluster.heal()
    t.equal(await settled(holder, 'cache', 2), first)
  })

  await t.test('a later copy is added, and one with data is not', async (t) => {
    await call(used.redis, 'set', 'mine', 'precious')
    await label(used)
    await label(later)
    copies.push(later)
    await settled(n1, 'cache', 3)
    await until(() => call(later.sentinel, 'sentinel', 'master', 'cache'))
    t.ok(Number(await call(later.redis, 'scard', 'numbers')) > 100)
    const seen = await until(async () => (await found(n3, 'replication-blocked'))[0])
    t.match(
      seen,
      /^"n2\/cache-\d+" is held back from the set of "cache": it has data, so it is not made to follow/,
    )
    t.same(
      [await roleOf(used), await call(used.redis, 'get', 'mine')],
      ['master', 'precious'],
      safety('its data stay'),
    )
  })

  const told = [
    ...cluster.agents.map((agent) => agent.logText()),
    (await n1.ask('/v1/health/state/any')).text,
    (await n1.ask('/v1/kv/?recurse')).text,
  ]
  t.notMatch(told.join(), new RegExp(`${password}|a-wrong-one`), 'no password is in a log or an answer')
})
