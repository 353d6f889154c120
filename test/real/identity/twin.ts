import { cpSync, mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, ms } from '../cluster.ts'

const ERROR = 50
const FATAL = 60
const WATCH_MS = 2_000

/** Waits for an error about an identity in use that tells the operator this address. */
const said = (agent: AgentProcess, address: RegExp) =>
  until(
    () =>
      agent
        .log()
        .find(
          ({ level, reason, msg }) => level === ERROR && reason === 'identity_in_use' && address.test(msg),
        ),
    {
      why: `${agent.name} names ${address}`,
    },
  )
const at = ({ ports }: AgentProcess) => new RegExp(`127\\.0\\.0\\.1:${ports.mesh}\\b`)

/** Starts copies of a data directory beside the node it is of, and in its place. */
export async function copies(t: Test, cluster: Cluster): Promise<void> {
  const leader = await cluster.leader()
  const [first, third] = cluster.others(leader)
  if (first === undefined || third === undefined) throw new Error('two followers')
  const members = [leader, first, third]
  const join_ = [leader, third].map(({ ports }) => `127.0.0.1:${ports.mesh}`)
  const copy = join(cluster.folder, 'copy')
  const clone = join(cluster.folder, 'clone')
  cpSync(first.dataDir, copy, { recursive: true })
  mkdirSync(clone)
  cpSync(join(first.dataDir, 'identity.key'), join(clone, 'identity.key'))
  const { term } = await leader.status()

  for (const [name, dataDir, args] of [
    ['the-copy', copy, ['--node', first.name]],
    ['the-clone', clone, []],
  ] as const) {
    await t.test(name, async (t) => {
      const twin = await cluster.add(name, { dataDir, args, join: join_ })
      // What was copied is behind what the node has acknowledged since.
      t.equal(await leader.put(name, '1'), true)
      const started = performance.now()
      twin.start()
      await said(twin, at(first))
      t.match((await said(leader, at(twin))).msg, at(first))
      await said(first, at(twin))
      t.comment(`told ${ms(performance.now() - started)} after the start`)
      const end = performance.now() + WATCH_MS
      await until(async () => (await twin.ask('/readyz')).text.includes('is in use at'), {
        why: 'it says so',
      })
      for (let count = 0; performance.now() < end; count += 1) {
        t.equal(await first.put(`${name}-${count}`, 'x'), true, 'the node writes as before')
        t.match(await twin.status(), { ready: false, leader: null })
        await delay(200)
      }
      for (const member of members) {
        t.match(await member.status(), { ready: true, term, leader: leader.name })
        t.notOk(member.log().some(({ level }) => level === FATAL))
      }
      await cluster.forget(twin)
      t.equal(await leader.put(`${name}-after`, '1'), true)
    })
  }

  await t.test('an older copy in its place ends, with the way out', async (t) => {
    await first.kill()
    renameSync(first.dataDir, `${first.dataDir}.copied`)
    renameSync(copy, first.dataDir)
    first.start()
    t.match(await first.exited, { code: 1 })
    const line = first.log().find(({ level }) => level === FATAL)
    t.match(line, {
      err: {
        code: 'CST_LOG_DAMAGED',
        message: /^the log of this node ends at entry \d+, but .* older copy.* start it again as a new node/,
      },
    })
    t.equal(await leader.put('without', '1'), true)
    renameSync(first.dataDir, copy)
    renameSync(`${first.dataDir}.copied`, first.dataDir)
    first.start()
    await until(async () => (await first.status()).ready, { within: 20_000, why: 'it is ready' })
    t.equal(await first.get('without'), '1', 'with its own data it goes on')
  })
}
