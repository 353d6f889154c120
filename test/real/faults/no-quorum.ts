import type { Test } from 'tap'
import { runsMs } from '../../held-up.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, ms } from '../cluster.ts'
import { checkedServer, registerWeb, sendsTo, webViews } from '../services.ts'

const WRITE_MS_MAX = 2500

/** What a lone survivor of three does and does not do. */
async function assertAlone(t: Test, survivor: AgentProcess, port: number): Promise<void> {
  const writes = [0, 1, 2].map((i) => survivor.ask('/v1/kv/alone', { method: 'PUT', body: String(i) }))
  const reading = survivor.ask('/v1/kv/kept')
  for (const write of await Promise.all(writes)) {
    t.not(write.status, 200, safety('a minority acknowledges no write'))
    t.match(write, { status: 500, text: 'No cluster leader' }, 'a write is refused')
    t.ok(write.ms - write.heldUpMs < WRITE_MS_MAX, `refused within ${WRITE_MS_MAX} ms: ${ms(write.ms)}`)
  }
  const read = await reading
  t.equal(read.status, 500, safety('a default read does not answer from what may be old'))
  t.equal(read.text, 'No cluster leader')
  const stale = await survivor.ask('/v1/kv/kept?stale&raw')
  t.equal(stale.status, 200)
  t.equal(stale.text, 'here')
  t.equal(stale.headers['x-consul-knownleader'], 'false')
  for (const path of [
    '/v1/catalog/services',
    '/v1/catalog/nodes',
    '/v1/catalog/service/web',
    '/v1/health/service/web?passing',
    '/v1/health/state/any',
    '/v1/agent/services',
    '/v1/status/leader',
    '/api/v1/traefik',
    '/api/v1/status',
    '/healthz',
    '/metrics',
  ]) {
    const answer = await survivor.ask(path)
    t.equal(answer.status, 200, path)
    t.ok(answer.ms - answer.heldUpMs < 1000, `${path} at once: ${ms(answer.ms)}`)
  }
  t.equal((await survivor.ask('/readyz')).status, 503)
  t.ok(sendsTo(await webViews(survivor), port), 'Traefik still gets the instance of this node')
  t.comment(`default read refused after ${ms(read.ms)}`)
}

/** The leader loses both others. What a follower answers then is in golden/without-leader.txt. */
export async function noQuorum(t: Test, cluster: Cluster): Promise<void> {
  const server = checkedServer(t, await cluster.freePort())
  await server.start()
  for (const agent of cluster.agents) await registerWeb(agent, server.port, { check: true })
  const leader = await cluster.leader()
  t.equal(await leader.put('kept', 'here'), true)
  await until(async () => sendsTo(await webViews(leader), server.port), { why: 'the leader sends to it' })

  const killed = cluster.others(leader)
  await Promise.all(killed.map((agent) => agent.kill()))
  // A leader finds out that nobody follows; a write that comes before may only be called unknown.
  const alone = runsMs()
  const first = await leader.ask('/v1/kv/alone', { method: 'PUT', body: 'first' })
  t.equal(first.status, 500)
  t.ok(
    first.ms - first.heldUpMs < WRITE_MS_MAX,
    `the first write is answered within ${WRITE_MS_MAX} ms: ${ms(first.ms)}`,
  )
  t.comment(`first write: ${ms(first.ms)}, ${first.text}`)
  await until(async () => (await leader.status()).leader === null, { why: 'the leader steps down' })
  t.comment(`stepped down within ${ms(runsMs() - alone)}`)
  await assertAlone(t, leader, server.port)

  const started = runsMs()
  killed[0]?.start()
  await until(() => leader.put('again', 'two of three'), { within: 15_000, why: 'a write is acknowledged' })
  const worksAfter = runsMs() - started
  t.ok(worksAfter < 10_000, `writes work within 10 s of the start of one more: ${ms(worksAfter)}`)
  t.comment(`writes work ${ms(worksAfter)} after the start of one more`)
}
