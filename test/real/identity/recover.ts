import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, ms } from '../cluster.ts'
import { runCommand } from '../command.ts'
import { raftStatus, shaped } from '../raft-peers.ts'

/** How often an agent has led since the test began. */
function ledBy(agent: AgentProcess): number {
  return agent.log().filter(({ isLeader }) => isLeader === true).length
}

/** Makes a cluster out of one survivor, and brings the dead back. */
export async function recoverFromOne(t: Test, cluster: Cluster): Promise<void> {
  const [n1, n2, n3] = [cluster.agent('n1'), cluster.agent('n2'), cluster.agent('n3')]
  for (let i = 0; i < 20; i++) t.equal(await n1.put(`k${i}`, `value ${i}`), true)
  const { clusterId } = await n1.status()
  const recover = (...args: readonly string[]) =>
    runCommand(cluster.program, ['raft', 'recover', '--data-dir', n1.dataDir, ...args])

  t.match(await recover(), { code: 1, err: /raft is in use by another process/ })
  await Promise.all([n2.kill(), n3.kill()])
  // Kept to come back as the dead that were not dead.
  renameSync(n2.dataDir, `${n2.dataDir}.lost`)
  renameSync(n3.dataDir, `${n3.dataDir}.lost`)
  await n1.stop()

  const dry = await recover()
  t.match(dry, { code: 0, err: '', out: /^Nothing was changed/m })
  t.comment(`\n${dry.out}`)
  t.match(await recover('--confirm', String(clusterId)), { code: 0, err: '', out: /^recovered: / })
  t.ok(existsSync(join(n1.dataDir, 'raft.before-recovery')))

  const started = performance.now()
  n1.start()
  await until(async () => (await n1.status()).role === 'leader', { why: 'it leads alone' })
  t.comment(`leads ${ms(performance.now() - started)} after its start`)
  for (let i = 0; i < 20; i++) t.equal(await n1.get(`k${i}`), `value ${i}`)
  t.equal(await n1.put('after', 'recovery'), true)
  t.ok(ledBy(n1) > 0, 'the log shows when a node becomes the leader')
  const recovered = (await n1.status()).clusterId
  t.match(recovered, new RegExp(`^${clusterId}\\+1-[0-9a-f]{8}$`))
  await until(() => !existsSync(join(n1.dataDir, 'raft.before-recovery')), { why: 'the backup is gone' })
  t.match(await recover(), { code: 1, err: /in use by another process/ })

  await t.test('new nodes join, under their old names as well', async (t) => {
    const n4 = await cluster.add('n4')
    n4.start()
    n2.start()
    await shaped([n1, n2, n4], 'n1 n2 n4')
    t.equal(await n2.get('k7'), 'value 7')
    t.equal(await n4.put('n4', 'x'), true)
    t.equal((await n4.status()).clusterId, recovered)
  })

  await t.test('the dead come back together with what they had, and do no harm', async (t) => {
    await n2.stop()
    rmSync(n2.dataDir, { recursive: true })
    renameSync(`${n2.dataDir}.lost`, n2.dataDir)
    renameSync(`${n3.dataDir}.lost`, n3.dataDir)
    const { term } = await n1.status()
    const before = new Map([n2, n3].map((agent) => [agent, ledBy(agent)]))
    n2.start()
    n3.start()
    for (const dead of [n2, n3]) {
      const status = await until(
        async () => {
          const now = await raftStatus(dead)
          return now.supersededBy === recovered && now
        },
        { why: () => [`${dead.name} knows that its cluster is over`, raftStatus(dead)] },
      )
      t.match(status, { leader: null, clusterId })
      t.match(status.problem, /constellation invite.*--replace/)
      t.equal((await dead.ask('/readyz')).status, 503)
      t.equal(await dead.put('k0', 'of the dead'), false)
      const line = await until(
        () => dead.log().find((line) => line.level === 50 && line.clusterId === recovered),
        { why: `${dead.name} says what to do` },
      )
      t.match(line.msg, /constellation invite.*--replace/)
      t.equal(ledBy(dead), before.get(dead), `${dead.name} has not led again`)
    }
    t.equal(await n1.get('k0'), 'value 0')
    t.equal(await n1.put('still', 'writes'), true)
    t.equal((await n1.status()).term, term)
  })
}
