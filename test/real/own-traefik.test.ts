// @long: run by `npm run test:long`

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'
import { findingsOf, lastPoll, NO_TRAEFIK, register, startApp, Traefik } from './polls/site.ts'

t.test('three hosts, each with a Traefik', { timeout: 170_000, skip: NO_TRAEFIK }, async (t) => {
  const cluster = await Cluster.create(t)
  const traefiks = new Map<string, Traefik>()
  for (const name of ['n1', 'n2', 'n3']) traefiks.set(name, new Traefik(t, await cluster.freePort()))
  const traefikOf = ({ name }: Pick<AgentProcess, 'name'>) => traefiks.get(name) as Traefik
  await cluster.addFounders([...traefiks.keys()], (name) => ({
    env: { CONSTELLATION_LB_CHECK: `127.0.0.1:${traefikOf({ name }).port}` },
  }))
  await cluster.start()
  const [n1, n2, n3] = [cluster.agent('n1'), cluster.agent('n2'), cluster.agent('n3')]
  const app = await startApp(t, cluster)
  await register(n1, 'web', app)
  await register(n2, 'other', app)
  const token = (await runCli(n1, ['access', 'token', 'create', '--policy', 'builtin/traefik'])).out.trim()
  const cli = (...args: string[]) =>
    runCli(n1, n1.secret === null ? args : [...args, '--token-file', tokenFile])
  const tokenFile = join(cluster.folder, 'operator.token')
  const lease = async () => (await n1.leases()).find(({ name }) => name === 'lb_leader')
  const moveTo = ({ name }: AgentProcess) =>
    until(async () => (await cli('leases', 'move', 'lb_leader', name)).code === 0)
  const finds = (id: string) =>
    until(async () => (await findingsOf(n1)).find((each) => each.id === id), { why: id })
  const allWell = () =>
    until(async () => (await findingsOf(n1)).length === 0, { why: () => [findingsOf(n1)] })
  const start = async (agent: AgentProcess) => {
    await traefikOf(agent).start(agent, { token, query: '?wait=1s' })
    await traefikOf(agent).serves('web')
  }
  await Promise.all([start(n1), start(n2), traefikOf(n3).start(n3, { query: '', interval: '1s' })])
  await until(async () => ((await lastPoll(n3))?.count ?? 0) >= 3)

  await t.test('doctor suggests what new clusters have, and all is well', async (t) => {
    t.match(
      (await runCli(n3, ['doctor'])).out,
      /2 routes, fetched .*\n.*`\?wait=4s`.*\n.*traefik\.retries true/,
    )
    t.notMatch((await runCli(n1, ['doctor'])).out, /\?wait/)
    t.same(await findingsOf(n1), [])
  })

  await t.test('access enable names the Traefik without a token, and its refusal is a finding', async (t) => {
    const pollers = (query: string) => n1.json(`/api/v1/traefik/pollers${query}`)
    t.match(await pollers('?anonymous=builtin/metrics&anonymous=builtin/traefik'), { needsToken: false })
    t.match(await pollers('?anonymous=builtin/metrics'), { needsToken: true })
    const { out, err } = await cli('access', 'enable')
    t.match(err, /^warning: .*403.*\n {2}127\.0\.0\.1 polls n3 without a token\nGive each Traefik a token/)
    writeFileSync(tokenFile, out)
    for (const agent of cluster.agents) agent.secret = out.trim()
    t.match(await finds('traefik-refused:n3'), {
      severity: 'fail',
      seen: /403.*no token/,
      remedy: /setup --traefik/,
    })
    await start(n3)
    await allWell()
  })

  await t.test(
    'a Traefik that restarts with a wrong token loses the visitors, and cannot be given them',
    async (t) => {
      await moveTo(n2)
      await traefikOf(n2).start(n2, { token: 'wrong' })
      t.equal(await traefikOf(n2).visit('web'), 404)
      await until(async () => ['n1', 'n3'].includes((await lease())?.holder ?? ''))
      t.match(await finds('traefik-refused:n2'), { seen: /403.*token is unknown/ })
      t.match(await cli('leases', 'move', 'lb_leader', 'n2'), {
        code: 1,
        err: /Traefik of n2 has no current routes/,
      })
      await start(n2)
      await allWell()
    },
  )

  await t.test('so does one that asks by a name that the agent does not know', async (t) => {
    await traefikOf(n2).start(n2, { token, host: 'agent.example.com' })
    t.match(await finds('traefik-refused:n2'), { seen: /403.*agent\.example\.com/, remedy: /http\.hosts/ })
    await start(n2)
  })

  await t.test('and one that no longer finds its agent, or hangs', async (t) => {
    await moveTo(n2)
    await traefikOf(n2).start(n2, { token, at: `127.0.0.1:${await cluster.freePort()}` })
    traefikOf(n3).signal('SIGSTOP')
    await finds('traefik-not-fetching:n2')
    await finds('traefik-not-fetching:n3')
    await until(async () => (await lease())?.holder === 'n1')
    traefikOf(n3).signal('SIGCONT')
    await start(n2)
    await allWell()
    t.pass()
  })

  await t.test('an agent that restarts alone leaves Traefik its routes', async (t) => {
    await traefikOf(n1).serves('other')
    await Promise.all(cluster.agents.map((agent) => agent.kill()))
    n1.start()
    await until(async () => (await lastPoll(n1))?.status === 503, { within: 60_000 })
    // After a boot, a poll of this length would get the own copies.
    t.equal((await n1.ask('/api/v1/traefik?wait=6s', { timeoutMs: 30_000 })).status, 503)
    t.equal(await traefikOf(n1).visit('other'), 200)
  })

  await t.test(
    'a host that boots alone serves its own copies, and the others when they are back',
    async (t) => {
      await n1.kill()
      const file = join(n1.dataDir, 'traefik.json')
      writeFileSync(
        file,
        JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), bootId: 'an earlier boot' }),
      )
      n1.start()
      await start(n1)
      const headers = { 'x-consul-token': token, 'x-forwarded-for': '10.0.0.9' }
      t.equal(
        (await n1.ask('/api/v1/traefik', { headers })).status,
        503,
        'a Traefik elsewhere may still have routes',
      )
      await cluster.start([n2, n3])
      await traefikOf(n1).serves('other')
    },
  )
})
