// @long: run by `npm run test:long`

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import t from 'tap'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import type { Member } from './patroni/member.ts'
import { findPrograms } from './patroni/programs.ts'
import { Scene } from './patroni/scene.ts'
import { SCOPE, USER } from './patroni/settings.ts'
import { found, ownRange, primaryAddress, register, settled, tagged } from './roles/views.ts'
import { type Connection, writeThrough } from './roles/writer.ts'

/** The same three databases as a second service, whose tags come from role checks. */
const ASKED = 'asked'
const programs = findPrograms()

t.setTimeout(300_000)

t.test('Patroni', { timeout: 300_000, skip: typeof programs === 'string' && programs }, async (t) => {
  if (typeof programs === 'string') return
  const logins = t.testdir()
  const scene = await Scene.make({
    programs,
    timing: { ttl: 14, loopWait: 4, retryTimeout: 5 },
    env: { CONSTELLATION_SESSIONS_TTL_MIN: '1s', CONSTELLATION_PROVIDERS_ROLES_LOGIN_DIR: logins },
    envOf: ownRange,
    serviceTags: ['constellation.any=true'],
  })
  t.teardown(() => scene.close())
  const agent = scene.agents[0] as AgentProcess
  await scene.start()
  await scene.probe.end()
  // initdb trusts loopback.
  const rules = ['all', 'replication'].map((database) => `('host ${database} all 127.0.0.1/32 md5')`)
  for (const member of scene.members) {
    const [file] = await member.sql('show hba_file')
    await member.sql(`copy (values ${rules}) to '${file}'; select pg_reload_conf()`)
  }
  await (await scene.settled()).sql(`create table ${ASKED} (n int); create table ${SCOPE} (n int)`)

  await t.test(
    'an instance from the API gets the password only at an address that the file lists',
    async (t) => {
      writeFileSync(join(logins, ASKED), `${USER.password}\n`)
      for (const member of scene.members)
        await register(scene.agentOf(member), ASKED, member.ports.postgres, [
          'constellation.role=postgresql',
          'constellation.any=true',
        ])
      t.match(
        await until(async () => (await found(agent, 'role-login'))[0]),
        /it needs a login .* list it in the line to= of/,
      )
      const to = scene.members.map(({ ports }) => `127.0.0.1:${ports.postgres}`)
      writeFileSync(join(logins, ASKED), `user=${USER.name}\npassword=${USER.password}\nto=${to}\n`)
      t.equal(await settled(agent, ASKED, 2), (await scene.settled()).ports.postgres)
    },
  )

  const clientOf = async (service: string): Promise<() => Promise<Connection>> => {
    const place = await primaryAddress(agent, service)
    return async () => {
      const client = new pg.Client({
        ...place,
        user: USER.name,
        password: USER.password,
        database: 'postgres',
      })
      client.on('error', () => {})
      await client.connect()
      return {
        write: (number) => client.query(`insert into ${service} values ($1)`, [number]),
        read: async () => (await client.query(`select n from ${service}`)).rows.map(({ n }) => n),
        close: () => client.end(),
      }
    }
  }
  const faults: Record<string, (primary: Member) => Promise<void>> = {
    switchover: async (primary) => primary.switchover(await scene.standby()),
    'kill -9': (primary) => primary.kill(),
  }
  for (const [name, fault] of Object.entries(faults)) {
    await t.test(`a client of each service writes through a ${name}`, async (t) => {
      const old = await scene.settled()
      const writers = [
        [ASKED, 'role check'],
        [SCOPE, "Patroni's tags"],
      ] as const
      const allWrite = Promise.withResolvers<void>()
      const faulted = allWrite.promise.then(() => fault(old))
      let ready = 0
      const lost = await Promise.all(
        writers.map(async ([service, by]) =>
          writeThrough(t, `PostgreSQL by ${by}, ${name}`, await clientOf(service), async () => {
            if (++ready === writers.length) allWrite.resolve()
            await faulted
            const hasMoved = async () =>
              (await tagged(agent, service, 'primary')).some((port) => port !== old.ports.postgres)
            await until(hasMoved, { within: 90_000 })
          }),
        ),
      )
      t.same(lost, [[], []], safety('with a synchronous standby no write is lost'))
    })
  }
})
