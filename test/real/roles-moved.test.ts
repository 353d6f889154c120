// @long: run by `npm run test:long`

import { join } from 'node:path'
import t from 'tap'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'
import { lacking, redisCall, Server, Servers } from './roles/servers.ts'
import { found, register, rolesOf, settled } from './roles/views.ts'

type Copy = Record<'redis' | 'sentinel', Server>

const HOST = '127.0.0.1'

t.setTimeout(180_000)

t.test('a Redis set moves', { timeout: 180_000, skip: lacking('redis-server', 'Debian') }, async (t) => {
  const servers = new Servers(t)
  const cluster = await Cluster.create(t)
  const [agent] = (await cluster.addFounders(['n1'])) as [AgentProcess]
  await cluster.start()
  const label = ({ redis, sentinel }: Copy) =>
    register(agent, 'cache', redis.port, [`constellation.replicate=redis,sentinel=${sentinel.port}`])
  const fresh = async (): Promise<Copy> => ({
    redis: await servers.redis('redis', ''),
    sentinel: await servers.redis('sentinel', ''),
  })
  /** The same files at other ports. */
  const move = async (old: Copy): Promise<Copy> => {
    const copy = await fresh()
    await agent.ask(`/v1/agent/service/deregister/cache-${old.redis.port}`, { method: 'PUT' })
    for (const mode of ['sentinel', 'redis'] as const) {
      await old[mode].end('SIGTERM')
      const { port } = copy[mode]
      const command = ['redis-server', join(servers.folder, String(old[mode].port), 'redis.conf')]
      const server = new Server(port, command, () => redisCall({ port }, 'ping'))
      t.teardown(() => server.end())
      copy[mode] = await server.start('--port', String(port), ...(mode === 'sentinel' ? ['--sentinel'] : []))
    }
    await label(copy)
    return copy
  }
  const watched = async (copies: readonly Copy[]): Promise<number> => {
    const isWhole = /status=ok,address=\S+,slaves=2,sentinels=3/
    for (const { sentinel } of copies)
      await until(async () => isWhole.test(String(await redisCall(sentinel, 'info'))), { within: 60_000 })
    return settled(agent, 'cache', 2)
  }

  const before = [await fresh(), await fresh(), await fresh()]
  for (const copy of before) {
    await Promise.all([copy.redis.start(), copy.sentinel.start()])
    await label(copy)
  }
  const primary = await watched(before)
  const isPrimary = ({ redis }: Copy): number => Number(redis.port === primary)
  const [a, b, c] = before.sort((x, y) => isPrimary(x) - isPrimary(y)) as [Copy, Copy, Copy]
  await redisCall(c.redis, 'set', 'mine', 'precious')

  const first = await move(a)
  const line = `the set knows it as ${HOST}:${a.redis.port}.*, but it is at ${HOST}:${first.redis.port}.* now; go back`
  t.match(await until(async () => (await found(agent, 'member-moved'))[0]), new RegExp(line))
  t.match((await runCli(agent, ['roles'])).out, new RegExp(`problem: .*${line}`))
  t.same(await found(agent, 'set-without-primary'), [])
  const second = await move(b)
  const master = await move(c)
  await until(async () => (await found(agent, 'set-without-primary')).length > 0)

  // The steps of docs/reference/roles.md.
  const copies = [first, second, master]
  for (const { sentinel } of copies) await redisCall(sentinel, 'sentinel', 'remove', 'cache')
  for (const { redis, sentinel } of copies) {
    await redisCall(redis, 'config', 'set', 'replica-announce-ip', HOST)
    await redisCall(redis, 'config', 'set', 'replica-announce-port', redis.port)
    await redisCall(sentinel, 'sentinel', 'config', 'set', 'announce-ip', HOST)
    await redisCall(sentinel, 'sentinel', 'config', 'set', 'announce-port', sentinel.port)
  }
  await redisCall(master.redis, 'replicaof', 'no', 'one')
  for (const { redis } of [first, second]) {
    await redisCall(redis, 'replicaof', HOST, master.redis.port)
    await redisCall(redis, 'client', 'kill', 'type', 'master')
  }
  for (const { redis } of copies) await redisCall(redis, 'config', 'rewrite')

  t.equal(await watched(copies), master.redis.port)
  t.match((await rolesOf(agent, 'cache')).replication, { waitingFor: null, problems: { length: 0 } })
  t.same([await found(agent, 'member-moved'), await found(agent, 'set-without-primary')], [[], []])
  await master.redis.end()
  const next = await settled(agent, 'cache', 1)
  t.equal(await redisCall({ port: next }, 'get', 'mine'), 'precious', 'the moved set fails over')
})
