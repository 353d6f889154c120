import { execFile, execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../until.ts'
import { runCli } from '../cli.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { HOST_ADDRESS } from '../docker/own-namespace.ts'
import { loadRedis } from './redis-image.ts'
import { redisCall } from './servers.ts'
import { found, primaryAddress, rolesOf, settled } from './views.ts'

const PAGE = readFileSync(join(import.meta.dirname, '../../../docs/reference/roles.md'), 'utf8')
const COMPOSE = /```yaml\n(services:\n {2}cache:[^`]*)```/.exec(PAGE)?.[1] ?? ''
const password = 'correct-horse-battery'

t.setTimeout(200_000)

t.test(
  'the Compose file for Redis of the docs, three times on one engine, with published ports and with tunnels',
  { timeout: 200_000 },
  async (t) => {
    const engine = new RealEngine('docker', ['--iptables=false', '--default-ulimit=nofile=1024:1024'])
    t.teardown(() => engine.close())
    await engine.start()
    await loadRedis(engine)
    const cluster = await Cluster.create(t)
    writeFileSync(join(cluster.folder, 'cache'), `${password}\n`)
    const agent = await cluster.add('n1', {
      bootstrapExpect: 1,
      // The agent looks for bridges in /sys, which still shows the network outside this namespace.
      launcher: ['unshare', '--mount', 'sh', '-c', 'mount -t sysfs sysfs /sys && exec "$@"', 'sh'],
      env: {
        CONSTELLATION_PROVIDERS_DOCKER: 'true',
        CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
        CONSTELLATION_PROVIDERS_DOCKER_ADDRESS: HOST_ADDRESS,
        CONSTELLATION_PROVIDERS_ROLES_LOGIN_DIR: cluster.folder,
      },
    })
    await cluster.start()
    const up = async (project: string, ports: string, compose = COMPOSE): Promise<void> => {
      const file = join(cluster.folder, `${project}.yaml`)
      writeFileSync(
        file,
        compose
          .replace(/ports: .*/, `ports: [${ports}]`)
          .replace('/etc/constellation/logins', cluster.folder),
      )
      const env = { ...process.env, DOCKER_HOST: `unix://${engine.socket}` }
      await promisify(execFile)(
        'docker-compose',
        ['-p', project, '-f', file, 'up', '-d', '--pull', 'never'],
        { env },
      )
    }
    const fixed = (n: number): string => `"700${n}:6379", "2700${n}:26379"`
    await Promise.all([up('a', fixed(1)), up('b', fixed(2)), up('c', '"6379", "27003:26379"')])

    const blocked = async () =>
      (await found(agent, 'replication-blocked')).find((seen) => /at each start/.test(seen))
    t.match(
      await until(blocked, { why: () => [rolesOf(agent, 'cache')] }),
      /write "6379:6379"/,
      'a port that Docker picks is refused',
    )
    await up('c', fixed(3))
    const first = await settled(agent, 'cache', 2)
    const count = async (port: number, what: string) =>
      ((await redisCall({ host: HOST_ADDRESS, port, password }, 'sentinel', what, 'cache')) as unknown[])
        .length
    for (const port of [27001, 27002, 27003])
      await until(async () => (await count(port, 'sentinels')) === 2 && (await count(port, 'replicas')) === 2)
    const place = { ...(await primaryAddress(agent, 'cache')), password }
    await redisCall(place, 'set', 'greeting', 'hello')
    for (const port of [7001, 7002, 7003])
      await until(() => redisCall({ host: HOST_ADDRESS, port, password }, 'get', 'greeting'))

    const container = `${'abc'[first - 7001]}-cache-1`
    await engine.ask(`POST /containers/${container}/kill`)
    await until(async () => (await settled(agent, 'cache', 1)) !== first, { within: 90_000 })
    t.equal(
      await until(() => redisCall(place, 'append', 'greeting', '!')),
      6,
      'the same address leads to the next master',
    )
    await engine.ask(`POST /containers/${container}/start`)
    t.not(await settled(agent, 'cache', 2), first, 'the killed one comes back as a replica')
    t.match((await rolesOf(agent, 'cache')).replication, { stage: 'formed', steps: [], problems: [] })

    const unpublished = COMPOSE.replace(
      'service: cache',
      'service: hidden\n      constellation.tunnel: 6379,26379',
    )
    writeFileSync(join(cluster.folder, 'hidden'), password)
    await Promise.all(['d', 'e', 'f'].map((project) => up(project, '', unpublished)))
    const unreached = async () =>
      (await found(agent, 'replication-blocked')).find((seen) => /cannot reach/.test(seen))
    t.match(
      await until(unreached, { why: () => [rolesOf(agent, 'hidden')] }),
      /at 127\..* from its container/,
      'tunnels on loopback are refused',
    )
    t.match(await runCli(agent, ['settings', 'set', 'providers.reach.containers', 'labelled']), { code: 0 })
    execFileSync('ip', ['route', 'add', 'local', '198.18.0.0/15', 'dev', 'lo'])
    t.match(await runCli(agent, ['settings', 'set', 'providers.reach.range', '198.18.0.0/15']), { code: 0 })
    await settled(agent, 'hidden', 2)
    const { copies } = await until(async () => {
      const roles = await rolesOf(agent, 'hidden')
      return roles.replication?.stage === 'formed' && roles.replication.steps.length === 0 && roles
    })
    t.match(
      copies.map(({ output }) => output).sort(),
      [/^primary/, /^replica of 198\.18\.[\d.]+:8513$/, /^replica of 198/],
      'a range with a route forms the set',
    )
    const hasMoved = async (count: number) => (await found(agent, 'member-moved')).length === count
    t.ok(await hasMoved(0))
    await runCli(agent, ['settings', 'set', 'providers.reach.port', '8600'])
    await until(() => hasMoved(3), { why: () => [rolesOf(agent, 'hidden')] })
    t.match(
      (await found(agent, 'member-moved'))[0],
      /knows it as (198\.18\.[\d.]+):8513, but it is at \1:8600 now/,
      'another port moves the members',
    )
    await runCli(agent, ['settings', 'set', 'providers.reach.port', '8513'])
    await until(() => hasMoved(0), { why: () => [rolesOf(agent, 'hidden')] })
  },
)
