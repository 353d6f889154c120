// @long
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { simulate } from '../../simulate.ts'
import {
  ENABLED,
  everywhere,
  foundHosts,
  instances,
  published,
  type Report,
  ROUTED,
  run,
  sameDocument,
  UNCHECKED,
  visit,
} from './hosts.ts'

t.test('the catalogue of each host follows a container through its life', async (t) => {
  await simulate(async (world) => {
    const servers = await foundHosts(world, 2)
    const [n1, n2] = servers
    const docker = dockerOf(n1.host)
    const Labels = {
      ...ROUTED,
      'traefik.http.routers.web.rule': 'Host(`web.example`)',
      'constellation.check.http': '/',
      'constellation.check.interval': '1s',
    }
    const web = {
      Labels,
      ExposedPorts: { '81/tcp': {} },
      ...published(8080, { RestartPolicy: { Name: 'unless-stopped' } }),
    }
    await run(n1, 'web', web)
    await everywhere(servers, 'web', 'passing')
    t.match(await instances(n2, 'web'), [{ id: 'web@n1', at: '10.0.0.1:8080' }])
    t.equal(await visit(n2, '10.0.0.1:8080'), 200, 'it answers where it is said to be')
    t.match(await sameDocument(servers, 'http://10.0.0.1:8080', true), 'Host(`web.example`)')
    const problems = [{ code: 'unreachable', message: /81\/tcp is not published/ }]
    t.match(await n1.api<Report>('docker'), { containers: [{ name: 'web', instance: 'web@n1', problems }] })

    for (const [check, output] of [
      ['health', /^unhealthy/m],
      ['status', /503/],
    ] as const) {
      await visit(n2, `10.0.0.1:8080/${check}/503`, 'POST')
      await everywhere(servers, 'web', 'critical', 10_000)
      t.match((await instances(n2, 'web'))[0]?.outputs, output, `the check of its ${check} says why`)
      await sameDocument(servers, ':8080', false)
      await visit(n2, `10.0.0.1:8080/${check}/200`, 'POST')
      await everywhere(servers, 'web', 'passing')
      await sameDocument(servers, ':8080', true)
    }

    await docker.ask('POST /containers/web/stop')
    await everywhere(servers, 'web', 'critical')
    await sleep(2000)
    t.equal(
      (await instances(n2, 'web'))[0]?.at,
      '10.0.0.1:8080',
      'where a stopped container was is still known',
    )
    await sameDocument(servers, ':8080', false)
    await docker.ask('POST /containers/web/start')
    await everywhere(servers, 'web', 'passing')
    await sameDocument(servers, ':8080', true)

    await docker.ask('DELETE /containers/web?force=1')
    await run(n1, 'web', web)
    await everywhere(servers, 'web', 'passing')
    t.equal((await instances(n2, 'web'))[0]?.id, 'web@n1', 'a container that is created again keeps its id')
    await docker.ask('POST /containers/web/rename?name=shop')
    await everywhere(servers, 'shop', 'passing')
    await everywhere(servers, 'web', 'gone')
    await docker.ask('DELETE /containers/shop?force=1')
    await everywhere(servers, 'shop', 'gone')
  })
})

t.test('a container gets traffic only while it can take it', async (t) => {
  await simulate(async (world) => {
    const servers = await foundHosts(world, 2)
    const [n1, n2] = servers
    const statusesFor = async (service: string, ms: number): Promise<string[]> => {
      const seen = new Set<string>()
      for (const end = Date.now() + ms; Date.now() < end; await sleep(100))
        for (const { status } of await instances(n2, service)) seen.add(status)
      return [...seen]
    }
    const stopping = { StopSignal: 'SIGWINCH', StopTimeout: 50 }
    const slow = await run(n1, 'slow', {
      Labels: ROUTED,
      Env: ['START_MS=5000'],
      ...stopping,
      ...UNCHECKED,
      ...published(8080),
    })
    t.same(await statusesFor('slow', 4500), ['critical'], 'not before its port is open')
    await everywhere(servers, 'slow', 'passing')

    const stopped = dockerOf(n1.host).ask('POST /containers/slow/stop')
    await everywhere(servers, 'slow', 'critical', 2000)
    await sleep(40_000)
    t.same(
      [await statusesFor('slow', 1000), slow.isUp],
      [['critical'], true],
      'not after the stop signal that it names',
    )
    await stopped

    const always = { RestartPolicy: { Name: 'always' } }
    const looping = await run(n1, 'looping', {
      Labels: ENABLED,
      Env: ['CRASH_MS=100'],
      ...UNCHECKED,
      ...published(8081, always),
    })
    t.same(await statusesFor('looping', 10_000), ['critical'], 'not in a loop of crashes')
    t.ok(looping.restartCount > 3)
  })
})

t.test('an address is announced only if other hosts can reach it', async (t) => {
  await simulate(async (world) => {
    const servers = await foundHosts(world, 2, () => ({ 'providers.docker.routable_networks': ['overlay'] }))
    const [n1, n2] = servers
    const docker = dockerOf(n1.host)
    for (const [Name, Subnet] of Object.entries({ back: '172.31.1.0/24', overlay: '172.31.2.0/24' }))
      await docker.ask('POST /networks/create', { Name, IPAM: { Config: [{ Subnet }] } })
    await run(n1, 'two', { Labels: ENABLED, ...UNCHECKED, HostConfig: { NetworkMode: 'back' } })
    await run(n1, 'local', { Labels: ENABLED, ...UNCHECKED, ...published(8082, {}, '127.0.0.1') })
    await run(n1, 'hidden', published(8083))
    await everywhere(servers, 'two', 'critical')
    for (const [verb, status] of [
      ['connect', 'passing'],
      ['disconnect', 'critical'],
      ['connect', 'passing'],
    ] as const) {
      await docker.ask(`POST /networks/overlay/${verb}`, { Container: 'two' })
      await everywhere(servers, 'two', status)
    }
    t.match(
      await instances(n2, 'two'),
      [{ at: '172.31.2.2:80' }],
      'its address in the network that is declared routable',
    )
    t.equal(await visit(n1, '172.31.2.2:80'), 200)
    t.match(
      await instances(n2, 'local'),
      [{ status: 'critical', at: '10.0.0.1:0', outputs: /for its own host only/ }],
      'a port on loopback',
    )
    await sameDocument(servers, '127.0.0.1:8082', false)
    t.same(await instances(n2, 'hidden'), [])
    const hidden = (await n1.api<Report>('docker')).containers.find(({ name }) => name === 'hidden')
    t.match(hidden, { instance: null, reason: /does not say constellation\.enable/ })
  })
})

t.test('unhealthy copies are restarted in turn, within their budget, and only with a quorum', async (t) => {
  await simulate(async (world) => {
    const servers = await foundHosts(world, 3, () => ({ 'providers.docker.restart': true }))
    const [n1, n2] = servers
    const restarts: { readonly host: string; readonly atMs: number }[] = []
    for (const { host } of servers)
      dockerOf(host).onEvent(
        ({ Action }) => Action === 'restart' && restarts.push({ host: host.name, atMs: host.nowMs() }),
      )
    const Labels = { ...ENABLED, 'constellation.restart': 'on-unhealthy', 'constellation.restart.max': '2' }

    await run(n1, 'mended', { Labels, ...published(8080) })
    await everywhere(servers, 'mended', 'passing')
    const heal = world.network.cut([n1.host])
    await visit(n1, '10.0.0.1:8080/health/500', 'POST')
    await sleep(30_000)
    t.equal(restarts.length, 0, 'a host without a quorum restarts nothing')
    heal()
    await until(() => restarts.length > 0, { within: 90_000 })
    await everywhere(servers, 'mended', 'passing', 30_000)
    t.match((await n1.ask('/metrics')).text, /^constellation_docker_restarts_total\{result="done".*\} 1$/m)
    t.equal(
      (await n2.ask('/v1/kv/constellation/restart/service/mended?raw')).text,
      'n1',
      'the brake names who did',
    )

    for (const server of [n1, n2])
      await run(server, 'sick', { Labels, Env: ['HEALTH=500'], ...published(8081) })
    await sleep(200_000)
    const later = restarts.slice(1)
    t.same(
      later.map(({ host }) => host).sort(),
      ['n1', 'n1', 'n2', 'n2'],
      'each as often as its label allows',
    )
    const gaps = later.slice(1).map(({ atMs }, at) => atMs - (later[at]?.atMs ?? 0))
    t.ok(Math.min(...gaps) > 29_000, `never two copies within 30 s: ${gaps}`)
  })
})
