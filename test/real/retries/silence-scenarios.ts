import t from 'tap'
import { until } from '../../until.ts'
import { Cluster, type NodeRow } from '../cluster.ts'
import { register } from '../polls/site.ts'
import { counting } from './copies.ts'
import { drop } from './network.ts'
import { failures, startTraefik, visit, visits } from './traefik.ts'

t.setTimeout(300_000)
t.test('a visitor while a host is silent', { timeout: 300_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const env = { CONSTELLATION_PROVIDERS_TRAEFIK_RETRIES: 'true' }
  await cluster.addFounders(['n1', 'n2', 'n3'], () => ({ env }))
  await cluster.start()
  const [n1, n3] = [cluster.agent('n1'), cluster.agent('n3')]
  const copies = [await counting(t), await counting(t), await counting(t)] as const
  for (const [at, { port }] of copies.entries()) await register(cluster.agent(`n${at + 1}`), 'web', port)
  startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik?wait=4s`)

  const hasThird = async () =>
    JSON.stringify(JSON.parse((await n1.ask('/api/v1/traefik')).text).http.services.web).includes(
      `:${copies[2].port}"`,
    )
  const statusOfThird = async () =>
    (await n1.json<NodeRow[]>('/api/v1/nodes')).find(({ name }) => name === 'n3')?.status

  async function thirdServes(): Promise<void> {
    await until(async () => (await statusOfThird()) === 'alive' && (await hasThird()))
    await until(async () => (await visit()).text === String(copies[2].port))
  }

  /** Follows n3 until n1 calls it failed. True if its server was left out before that. */
  async function isLeftOutEarly(): Promise<boolean> {
    let isEarly = false
    await until(async () => {
      const [isIn, status] = [await hasThird(), await statusOfThird()]
      isEarly ||= !isIn && status === 'suspect'
      return status === 'failed'
    })
    return isEarly
  }

  await t.test('a host whose agent is only held up keeps its traffic while it is suspect', async (t) => {
    await thirdServes()
    n3.signal('SIGSTOP')
    t.teardown(() => n3.signal('SIGCONT'))
    t.equal(await isLeftOutEarly(), false)
  })

  await t.test('a host whose cable is pulled is left out before it has failed', async (t) => {
    await thirdServes()
    let isOver = false
    const answers = visits(
      () => !isOver,
      () => ({ timeoutMs: 4_000 }),
    )
    drop(t, `tcp dport { ${n3.ports.mesh}, ${copies[2].port} }`)
    n3.signal('SIGSTOP')
    t.teardown(() => n3.signal('SIGCONT'))
    t.equal(await isLeftOutEarly().finally(() => (isOver = true)), true)
    const failed = failures(await answers)
    t.ok(failed.length <= 3, `failed: [${failed}]`)
  })

  await t.test('the only copy of a service serves on while its agent restarts', async (t) => {
    await thirdServes()
    await register(n3, 'alone', copies[2].port)
    await until(async () => (await visit({ host: 'alone' })).status === 200)
    await n3.stop()
    t.teardown(() => n3.start())
    await until(async () => !(await hasThird()))
    t.same(
      failures(
        await visits(
          (at) => at < 20,
          () => ({ host: 'alone' }),
        ),
      ),
      [],
    )
  })

  await t.test('5 % of packet loss changes no byte', async (t) => {
    await thirdServes()
    const ports = `{ ${[...cluster.agents.map(({ ports }) => ports.mesh), ...copies.map(({ port }) => port)]} }`
    for (const side of ['dport', 'sport']) drop(t, `tcp ${side} ${ports} numgen random mod 100 < 5`)
    let isOver = false
    const answers = visits((at) => at < 20 * Number(process.env.CONSTELLATION_TEST_LOSS_S ?? 10)).finally(
      () => (isOver = true),
    )
    const bodies = new Set<string>()
    await until(async () => bodies.add((await n1.ask('/api/v1/traefik')).text) && isOver, { within: 180_000 })
    t.same([bodies.size, failures(await answers)], [1, []])
  })
})
