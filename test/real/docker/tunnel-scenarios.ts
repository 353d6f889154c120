import { execFileSync } from 'node:child_process'
import t from 'tap'
import { until } from '../../until.ts'
import { runCli } from '../cli.ts'
import { Cluster } from '../cluster.ts'
import { startTraefik, visit } from '../retries/traefik.ts'
import { RealEngine } from './engine.ts'
import { HOST_ADDRESS } from './own-namespace.ts'

const RANGE = '198.18.0.0/15'

t.setTimeout(200_000)

t.test('who uses tunnels', { timeout: 200_000 }, async (t) => {
  execFileSync('ip', ['route', 'add', 'local', RANGE, 'dev', 'lo'])
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const cluster = await Cluster.create(t)
  const env = {
    CONSTELLATION_NODE_META: 'zone=a',
    CONSTELLATION_PROVIDERS_DOCKER: 'true',
    CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
    CONSTELLATION_PROVIDERS_DOCKER_ADDRESS: HOST_ADDRESS,
    CONSTELLATION_PROVIDERS_REACH_RANGE: RANGE,
  }
  // The agent looks for bridges in /sys, which still shows the network outside this namespace.
  const launcher = ['unshare', '--mount', 'sh', '-c', 'mount -t sysfs sysfs /sys && exec "$@"', 'sh']
  const [n1] = await cluster.addFounders(['n1'], () => ({ env, launcher }))
  await cluster.start()
  startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik`)
  const set = async (name: string, value: string) =>
    t.match(await runCli(n1, ['settings', 'set', `providers.reach.${name}`, value]), { code: 0 })
  const found = async (code: string) =>
    (await n1.json('/api/v1/findings')).findings.filter((each) => each.code === code)
  const answers = (host: string, status: number) =>
    until(async () => (await visit({ host })).status === status, { why: `${host} answers ${status}` })
  const document = async () => (await n1.ask('/api/v1/traefik')).text
  const routed = { 'traefik.enable': 'true' }
  await engine.run('web', {
    labels: { ...routed, 'constellation.any': 'true' },
    publish: { '80/tcp': ':8081' },
  })
  await engine.run('plain', {
    labels: { ...routed, 'constellation.tunnel': 'false' },
    publish: { '80/tcp': ':8082' },
  })
  for (const host of ['web', 'plain']) await answers(host, 200)

  await t.test('the Traefik of a host gets the copies of its zone without asking for that', async (t) => {
    const Service = { Service: 'web', Port: 1, Tags: ['traefik.enable=true'] }
    const body = JSON.stringify({ Node: 'far', Address: HOST_ADDRESS, NodeMeta: { zone: 'b' }, Service })
    await n1.ask('/v1/catalog/register', { method: 'PUT', body })
    await until(async () => (await n1.ask('/api/v1/traefik?local=')).text.includes(`${HOST_ADDRESS}:1"`))
    t.notMatch(await document(), `${HOST_ADDRESS}:1"`)
    await n1.ask('/v1/catalog/deregister', { method: 'PUT', body: '{"Node":"far"}' })
  })

  await t.test('with tunnels_only, Traefik uses a tunnel or nothing', async (t) => {
    await set('tunnels_only', 'true')
    await answers('plain', 503)
    await answers('web', 200)
    t.notMatch(await document(), HOST_ADDRESS)
    t.match((await n1.ask('/metrics')).text, /reach_bytes_total\{direction="from_service".*\} [1-9]/)
    t.match(await found('route-unencrypted'), [{ service: 'plain' }])
  })

  const { out } = await runCli(n1, ['reach', 'web'])
  const [tunnel] = /198\.18\.[\d.]+:\d+/.exec(out)
  const [, any] = /^web\.any\.\S+\s+(\S+)/m.exec(out)
  /** Whether a new container gets an answer to the request that it sends as soon as it starts. */
  const reaches = async (name: string, address: string, options = {}): Promise<boolean> => {
    const command = ['/bin/busybox', 'wget', '-qO-', `http://${address}/`]
    await engine.run(name, { command, restartPolicy: 'no', ...options })
    return ((await engine.ask(`POST /containers/${name}/wait`)) as { StatusCode: number }).StatusCode === 0
  }
  const labels = { 'constellation.reach.services': 'web' }

  await t.test('containers get in by a label, or as Traefik', { timeout: 100_000 }, async (t) => {
    t.ok(await reaches('before', tunnel))
    t.equal((await found('tunnels-open')).length, 1)
    await set('containers', 'labelled')
    await until(async () => (await found('tunnels-open')).length === 0)
    await engine.ask('POST /networks/create', { Name: 'closed', Internal: true })
    const strangers = [
      reaches('one', tunnel),
      reaches('two', any),
      reaches('three', tunnel, { network: 'closed' }),
    ]
    t.same(await Promise.all(strangers), [false, false, false])
    const refused = (await found('container-not-admitted')).map(({ seen }) => seen).join()
    // From an internal network, an engine may give a container no route to the range at all.
    for (const name of ['one', 'two']) t.match(refused, `"${name}" on n1`)
    t.ok(await reaches('labelled', any, { labels }))
    t.ok(await reaches('constellation-traefik', tunnel))
    t.equal((await visit()).status, 200, 'a process of the host')
  })

  await t.test('both settings hold after a restart of the agent', { timeout: 100_000 }, async (t) => {
    await n1.kill()
    await cluster.start()
    t.same(await Promise.all([reaches('again', tunnel, { labels }), reaches('four', tunnel)]), [true, false])
    await answers('web', 200)
    t.notMatch(await document(), HOST_ADDRESS)
  })
})
