// @long: run by `npm run test:long`

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Document } from 'mongodb'
import t from 'tap'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster, ms } from './cluster.ts'
import { lacking, mongoClient, mongoCommand, type Server, Servers } from './roles/servers.ts'
import { found, ownRange, primaryAddress, register, rolesOf, settled, tagged } from './roles/views.ts'
import { type Connection, writeThrough } from './roles/writer.ts'

const password = 'correct-horse-battery'
const AGENTS_USER = {
  createUser: 'agent',
  pwd: 'another-secret',
  roles: ['clusterManager', 'clusterMonitor'],
}

const command = ({ port }: Server, document: Document, database?: string) =>
  mongoCommand({ port, password }, document, database)

t.setTimeout(300_000)

t.test('MongoDB', { timeout: 300_000, skip: lacking('mongod', 'mongodb of conda-forge') }, async (t) => {
  const servers = new Servers(t)
  const cluster = await Cluster.create(t)
  const agents = await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: { ...ownRange(Number(name[1])), CONSTELLATION_PROVIDERS_ROLES_LOGIN_DIR: servers.folder },
  }))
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
    command(copy, { replSetGetConfig: 1 }).then(
      () => true,
      ({ codeName }) => codeName,
    )
  const keyFile = join(servers.folder, 'key')
  const IN_SET = ['--replSet', 'rs0', '--keyFile', keyFile]
  const to = [...copies, later, used].map(({ port }) => `127.0.0.1:${port}`)
  writeFileSync(keyFile, 'keyofthemembers', { mode: 0o600 })
  writeFileSync(join(servers.folder, 'db'), `user=agent\npassword=${AGENTS_USER.pwd}\nto=${to}\n`)
  /** Creates the users as the image of MongoDB does, in a first run without a set. One founder and `used` get data. */
  const prepare = async (copy: Server): Promise<void> => {
    await copy.start()
    for (const user of [AGENTS_USER, { createUser: 'root', pwd: password, roles: ['root'] }])
      await mongoCommand(copy, user)
    if (copy === used || copy === copies[1])
      await command(copy, { insert: 'mine', documents: [{ _id: 'precious' }] }, 'app')
    await copy.end('SIGTERM')
    if (copies.includes(copy)) await copy.start(...IN_SET)
  }
  await Promise.all([cluster.start(), ...[...copies, later, used].map(prepare)])

  await t.test('a dry run shows the plan and changes nothing', async (t) => {
    for (const copy of copies) await label(copy, ',dry-run')
    await until(async () => {
      const { replication } = await rolesOf(n2, 'db')
      return replication?.steps.length === 2 && replication.holder
    })
    t.match(
      (await runCli(n3, ['roles'])).out,
      /2\. initiate the replica set "rs0" on n2\/db-\d+ with 127\.0\.0\.1:\d+, /,
    )
    // Each look of the holder is one getCmdLineOpts, and nobody else looks meanwhile.
    const looks = async () =>
      Number((await command(copies[0] as Server, { serverStatus: 1 })).metrics.commands.getCmdLineOpts.total)
    const before = await looks()
    await until(async () => (await looks()) >= before + 2)
    for (const copy of copies) t.equal(await hasConfig(copy), 'NotYetInitialized')
  })

  const founders = [copies[1], copies[0], copies[2]] as Server[]
  await t.test('the label forms the set, on the one copy with data', async (t) => {
    const begun = performance.now()
    for (const copy of copies) await label(copy)
    const { hosts } = await command(await primary(2), { hello: 1 })
    t.comment(`formed after ${ms(performance.now() - begun)}`)
    t.same(
      hosts,
      founders.map(({ port }) => `127.0.0.1:${port}`),
    )
    await until(async () => (await rolesOf(n3, 'db')).replication?.stage === 'formed')
  })

  const place = await primaryAddress(n2, 'db')
  const connect = async (): Promise<Connection> => {
    const client = mongoClient({ ...place, password })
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
    const stepDown = () => command(first, { replSetStepDown: 11 }).then(() => movedFrom(first))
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
      const { config } = await command(await primary(3), { replSetGetConfig: 1 })
      t.match(
        config.members,
        [...founders, later].map(({ port }) => ({
          host: `127.0.0.1:${port}`,
          votes: 1,
          priority: 1,
          tags: {},
        })),
      )
      t.match(await found(n3, 'replication-blocked'), [
        /"n1\/db-\d+" is held back .*: it has data, which joining would delete/,
      ])
      const { n } = await command(later, { count: 'mine', $readPreference: { mode: 'nearest' } }, 'app')
      t.equal(n, 1, 'the data of the founder have reached the later copy')
      await used.end('SIGTERM')
      t.equal((await command(await used.start(), { count: 'mine' }, 'app')).n, 1, safety('its data stay'))
    },
  )
})
