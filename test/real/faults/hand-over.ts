import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { runsMs } from '../../held-up.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, ms } from '../cluster.ts'
import { LeaseWatch } from '../leases.ts'

/** Writes until that fails. Answers the text of the failure; null if the agent did not take the request. */
async function firstFailure(agent: AgentProcess): Promise<string | null> {
  for (;;) {
    const answer = await agent.ask('/v1/kv/leaving', { method: 'PUT', body: 'x' }).catch(() => null)
    if (answer?.text !== 'true') return answer?.status === 500 ? answer.text : null
  }
}

/** Tells the leader to stop while another node writes: no write may fail. */
export async function handOver(t: Test, cluster: Cluster): Promise<void> {
  const leader = await cluster.leader()
  const others = cluster.others(leader)
  const [writer] = others
  if (writer === undefined) throw new Error('a follower')
  const before = await until(
    async () => {
      const leases = await leader.leases()
      return leases.every(({ holder }) => holder !== null) && leases
    },
    { why: 'every lease is held' },
  )
  const watch = new LeaseWatch(t, cluster.agents)
  const over = new AbortController()
  t.teardown(() => over.abort())
  const refused: string[] = []
  let longestMs = 0
  let written = 0
  const writing = (async () => {
    let lastGood = runsMs()
    for (let i = 0; !over.signal.aborted; i++) {
      const answer = await writer.ask('/v1/kv/handover', { method: 'PUT', body: String(i) })
      if (answer.text === 'true') {
        longestMs = Math.max(longestMs, runsMs() - lastGood)
        lastGood = runsMs()
        written++
      } else {
        refused.push(`${answer.status} ${answer.text}`)
      }
      await delay(5)
    }
  })()
  await until(() => written > 20 && watch.samples > 0, { why: 'writes flow, and the leases are watched' })

  const told = runsMs()
  const own = Promise.all(Array.from({ length: 4 }, () => firstFailure(leader)))
  const ended = await leader.stop()
  t.strictSame(
    (await own).filter((text) => text !== null),
    [],
    'it has finished the writes that it took',
  )
  t.match(ended, { code: 0, signal: null }, 'exit 0')
  t.ok(ended.ms < 10_000, `within 10 s: ${ms(ended.ms)}`)
  for (const agent of others) {
    await until(
      async () => (await agent.nodes()).find(({ name }) => name === leader.name)?.status === 'left',
      { why: () => [`${agent.name} calls it left`, agent.nodes()] },
    )
  }
  t.comment(`left for all after ${ms(runsMs() - told)}`)
  for (const agent of others) {
    const leases = await until(
      async () => {
        const rows = await agent.leases()
        return rows.every(({ holder }) => others.some(({ name }) => name === holder)) && rows
      },
      { why: `${agent.name} sees every lease with a living node` },
    )
    for (const { name, holder, fencingToken } of leases) {
      const old = before.find((lease) => lease.name === name)
      const [now, then] = [fencingToken ?? 0, old?.fencingToken ?? 0]
      t.ok(old?.holder === leader.name ? now > then : now === then, `${name}: ${then} -> ${now} (${holder})`)
    }
  }
  const leasesAfter = runsMs() - told
  t.ok(leasesAfter < ended.ms + 1000, `leases were given back, not left to expire: ${ms(leasesAfter)}`)
  t.not((await cluster.leader()).name, leader.name)
  const atHandover = written
  await until(() => written > atHandover + 20, { why: 'writes flow on' })
  over.abort()
  await writing
  t.ok(longestMs < 1500, `writes by another node never waited longer than 1.5 s: ${ms(longestMs)}`)
  t.strictSame(refused, [], 'and none was refused')
  t.comment(`exit after ${ms(ended.ms)}; ${written} writes, longest gap ${ms(longestMs)}`)

  const started = runsMs()
  leader.start()
  await cluster.settled()
  t.comment(`back ${ms(runsMs() - started)} after its start`)
  t.equal(await leader.put('back', 'again'), true)
  // On a fast machine all of this takes fewer samples.
  await until(() => watch.samples > 50, { why: 'the leases were looked at' })
  t.strictSame(await watch.end(), [], 'never two holders of one lease')
}
