// @long: run by `npm run test:long`

import t from 'tap'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster, ms } from './cluster.ts'
import { lacking, mongoClient, mongoCommand, type Server, Servers } from './roles/servers.ts'
import { found, ownRange, primaryAddress, register, rolesOf, settled, tagged } from './roles/views.ts'
import { type Connection, writeThrough } from './roles/writer.ts'

const IN_SET = ['--replSet', 'rs0']

t.setTimeout(300_000)

t.test('MongoDB', { timeout: 300_000, skip: lacking('mongod', 'mongodb of conda-forge') }, async (t) => {
  const servers = new Servers(t)
  const cluster = await Cluster.create(t)
  const agents = await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({ env: ownRange(Number(name[1])) }))
  const [n1, n2, n3] = agents as [AgentProcess, AgentProcess, AgentProcess]
  const copies = [await servers.mongod(), await servers.mongod(), await servers.mongod()]
  const [later, used] = [await servers.mongod(), await servers.mongod()]
  const label = (copy: Server, more = '') =>
    register(agents[copies.indexOf(copy)] ?? n1, 'db', copy.port, [
      `constellation.replicate=mongodb${more}`,
      'constellation.any=true',
    ])
  const primary = async (replicas: number): Promise<Server> => {
    const port = await settled(n1, 'db', replicas)
    return copies.find((copy) => copy.port === port) as Server
  }
  const hasConfig = (copy: Server) =>
    mongoCommand(copy, { replSetGetConfig: 1 }).then(
      () => true,
      ({ codeName }) => codeName,
    )
  const fill = async (): Promise<void> => {
    await mongoCommand(await used.start(), { insert: 'mine', documents: [{ _id: 'precious' }] }, 'app')
    await used.end('SIGTERM')
  }
  await Promise.all([cluster.start(), fill(), ...copies.map((copy) => copy.start(...IN_SET))])

  await t.test('a dry run shows the plan and changes nothing', async (t) => {
    for (const copy of copies) await label(copy, ',dry-run')
    await until(async () => {
      const { replication } = await rolesOf(n2, 'db')
      return replication?.steps.length === 2 && replication.holder
    })
    t.match(
      (await runCli(n3, ['roles'])).out,
      /2\. initiate the replica set "rs0" on n1\/db-\d+ with 127\.0\.0\.1:\d+, /,
    )
    // Each look of the holder is one getCmdLineOpts, and nobody else looks meanwhile.
    const looks = async () =>
      Number(
        (await mongoCommand(copies[0] as Server, { serverStatus: 1 })).metrics.commands.getCmdLineOpts.total,
      )
    const before = await looks()
    await until(async () => (await looks()) >= before + 2)
    for (const copy of copies) t.equal(await hasConfig(copy), 'NotYetInitialized')
  })

  await t.test('the label forms the set', async (t) => {
    const begun = performance.now()
    for (const copy of copies) await label(copy)
    const { hosts } = await mongoCommand(await primary(2), { hello: 1 })
    t.comment(`formed after ${ms(performance.now() - begun)}`)
    t.same(
      hosts,
      copies.map(({ port }) => `127.0.0.1:${port}`),
    )
    await until(async () => (await rolesOf(n3, 'db')).replication?.stage === 'formed')
  })

  const place = await primaryAddress(n2, 'db')
  const connect = async (): Promise<Connection> => {
    const client = mongoClient(place)
    const numbers = client.db('app').collection<{ _id: number }>('numbers')
    return {
      write: (_id) => numbers.insertOne({ _id }, { writeConcern: { w: 'majority' } }),
      read: () => numbers.distinct('_id'),
      close: () => client.close(),
    }
  }
  const movedFrom = (old: Server) =>
    until(async () => (await tagged(n2, 'db', 'primary')).some((port) => port !== old.port), {
      within: 60_000,
    })

  await t.test('a client writes through rs.stepDown() and a kill -9', async (t) => {
    const first = await primary(2)
    const stepDown = () => mongoCommand(first, { replSetStepDown: 11 }).then(() => movedFrom(first))
    t.same(await writeThrough(t, 'MongoDB, switchover', connect, stepDown), [], safety('no write is lost'))
    const second = await primary(2)
    const kill = () => second.end().then(() => movedFrom(second))
    t.same(await writeThrough(t, 'MongoDB, kill -9', connect, kill), [], safety('no write is lost'))
    await Promise.all([second, later, used].map((copy) => copy.start(...IN_SET)))
  })

  await t.test(
    'a later copy is added without a vote and then gets one, and one with data is not added',
    async (t) => {
      await label(used)
      await label(later)
      const steps = () =>
        agents.flatMap((agent) => agent.log().filter(({ step }) => String(step).includes(`:${later.port}`)))
      await until(() => steps().length === 2, { within: 90_000, why: () => [rolesOf(n1, 'db')] })
      t.match(steps(), [{ step: /^add n1\/db-\d+ as .*, without a vote$/ }, { step: /^give .* a vote$/ }])
      const { config } = await mongoCommand(await primary(3), { replSetGetConfig: 1 })
      t.match(
        config.members,
        [...copies, later].map(({ port }) => ({
          host: `127.0.0.1:${port}`,
          votes: 1,
          priority: 1,
          tags: {},
        })),
      )
      t.match(await found(n3, 'replication-blocked'), [
        /"n1\/db-\d+" is held back .*: it has data, which joining would delete/,
      ])
      await used.end('SIGTERM')
      t.equal(
        (await mongoCommand(await used.start(), { count: 'mine' }, 'app')).n,
        1,
        safety('its data stay'),
      )
    },
  )
})
