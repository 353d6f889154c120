// @long
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { runInProcess } from '../agent/cli/run.ts'
import { bytesIn, packsIn } from '../providers/sources/store/hosts.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { Cluster, ms } from './cluster.ts'

const MIB = 2 ** 20
const LARGE_MIB = Number(process.env.CONSTELLATION_TEST_FILE_MIB ?? 160)
const PATIENCE = { within: 120_000 + 200 * LARGE_MIB }

t.setTimeout(4 * PATIENCE.within)

t.test('real agents copy a source over the mesh', { timeout: 4 * PATIENCE.within }, async (t) => {
  const cluster = await Cluster.create(t)
  const socketOf = (name: string) => join(cluster.folder, `${name}.sock`)
  const [n1, n2, n3] = (await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: { CONSTELLATION_HTTP_SOCKET: socketOf(name) },
  }))) as [AgentProcess, AgentProcess, AgentProcess]
  await cluster.start()
  const tree = join(cluster.folder, 'tree')
  mkdirSync(tree)
  const files = async (...args: string[]) => {
    const { code, out, err } = await runInProcess([
      'files',
      ...args,
      '--http-addr',
      `unix://${socketOf('n1')}`,
    ])
    if (code !== 0) throw new Error(`files ${args.join(' ')}: ${out}${err}`)
  }
  const folderOf = (agent: AgentProcess) => join(agent.dataDir, 'files', 'copies', 'site')
  const current = (agent: AgentProcess): string =>
    JSON.parse(readFileSync(join(folderOf(agent), 'current.json'), 'utf8')).current.id
  const follows = (agent: AgentProcess, id = current(n1)) => until(() => current(agent) === id, PATIENCE)
  const received = async (agent: AgentProcess) =>
    Number(
      /^constellation_files_received_bytes_total\S* (\d+)/m.exec((await agent.ask('/metrics')).text)?.[1],
    )

  await t.test('of a small change only that travels', async (t) => {
    t.notOk(existsSync(join(n1.dataDir, 'files', 'copies')), 'an agent without a source has no store')
    for (let i = 0; i < 1000; i++)
      writeFileSync(join(tree, `${i}.txt`), `file ${i} ${randomBytes(500).toString('hex')}`)
    await files('push', 'site', tree)
    const before = await received(n2)
    t.ok(before > 1_000_000)
    writeFileSync(join(tree, '7.txt'), 'changed')
    await files('push', 'site', tree)
    t.ok((await received(n2)) - before < 60_000)
  })

  await t.test('a large file needs little memory, and kill -9 leaves nothing behind', async (t) => {
    const block = randomBytes(16 * MIB)
    for (let at = 0; at < LARGE_MIB; at += 16) await appendFile(join(tree, 'large'), block)
    const { term } = await n1.status()
    const [victim, other] = (await cluster.leader()) === n3 ? [n2, n3] : [n3, n2]
    const extra = new Map([n1, other].map((agent) => [agent, { least: agent.rss(), most: 0 }]))
    const watch = setInterval(() => {
      for (const [agent, memory] of extra) {
        memory.least = Math.min(memory.least, agent.rss())
        memory.most = Math.max(memory.most, agent.rss() - memory.least)
      }
    }, 20)
    t.teardown(() => clearInterval(watch))
    const begunAt = performance.now()
    const pushed = files('push', 'site', tree, '--detach')
    await until(() => bytesIn(folderOf(victim)) > 8 * MIB, PATIENCE)
    await victim.kill()
    await pushed
    await follows(other)
    const elections = (await n1.status()).term - term
    t.comment(`${LARGE_MIB} MiB in ${ms(performance.now() - begunAt)}; ${elections} elections`)
    for (const [{ name }, { most }] of extra)
      t.ok(most < 100e6, `${name} needs ${Math.round(most / 1e6)} MB more`)
    await cluster.heal()
    await follows(victim)
    t.ok(bytesIn(folderOf(victim)) < (LARGE_MIB + 2) * MIB, safety('no part of the first attempt stays'))
    t.same(
      packsIn(folderOf(victim)).filter((path) => path.endsWith('.tmp')),
      [],
    )
  })

  await t.test('a removed source frees its room', async () => {
    await files('remove', 'site', '--yes')
    await until(() => cluster.agents.every((agent) => !existsSync(folderOf(agent))), PATIENCE)
  })
})
