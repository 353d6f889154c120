import { readFileSync } from 'node:fs'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { parseClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { Carrier } from '../../../providers/reach/bytes/carrier.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { makeNode } from '../../discovery/mesh/cluster.ts'
import { counters } from '../../providers/reach/counters.ts'
import { until } from '../../until.ts'
import { echo, echoes, receive, send } from './bytes.ts'
import type { Host } from './host.ts'
import type { Scene } from './scene.ts'
import { startService } from './service.ts'

/** `providers.reach.connections_max` of `home`, and the lower one of `fourth`. */
export const CONNECTIONS_MAX = { home: 12, fourth: 5 }
const RESET = { end: 'ECONNRESET' }

/** Answers a function that tells how many attempts have had this result since. */
async function counter(host: Host, side: string, result: string): Promise<() => Promise<number>> {
  const count = () =>
    host.metric(new RegExp(`^constellation_reach_attempts_total\\{side="${side}",result="${result}"`))
  const before = await count()
  return async () => (await count()) - before
}

async function carriesNothing({ hosts }: Scene): Promise<void> {
  for (const host of hosts)
    await until(async () => (await host.metric(/^constellation_reach_connections\b/)) === 0)
}

/** Who may connect, and how much. `third` reaches `home` only through another member. The last leaves the cluster without `third`. */
export const WHO_MAY_SCENARIOS: Readonly<Record<string, (t: Test, scene: Scene) => Promise<void>>> = {
  async 'the owner admits only the nodes that a label names, also through a relay'(t, scene) {
    const { front, home, third } = scene
    const forbidden = await counter(home, 'owner', 'forbidden')
    for (const [nodes, may, mayNot] of [
      ['fr*', front, third],
      ['third', third, front],
    ] as const) {
      const service = await startService(t, scene, {
        tags: [`constellation.reach.nodes=${nodes}`],
        serve: echo,
      })
      t.ok(await echoes(await service.connect(may)), `${may.site.name} may`)
      t.notOk(await service.connect(mayNot).then(echoes, () => false), `${mayNot.site.name} may not`)
      t.equal(service.accepted.length, 1, 'the server saw one of them')
    }
    t.equal(await forbidden(), 2, 'it is the owner that refused')
    t.equal(
      third.run(`ss -Htn state established dst ${home.site.host}`),
      '',
      'third has no connection to home',
    )
  },

  async 'a node that the label no longer names loses its connections'(t, scene) {
    const service = await startService(t, scene)
    const [[kept, server], [lost]] = [await service.open(), await service.open(scene.third)]
    const place = { host: scene.home.site.host, port: server.localPort ?? 0 }
    await scene.register(scene.home, service.name, place, [
      'constellation.tunnel=true',
      'constellation.reach.nodes=front',
    ])
    t.match(await receive(lost), RESET)
    echo(server)
    t.ok(await echoes(kept))
  },

  async 'the quota of connections counts all callers together'(t, scene) {
    const busy = await counter(scene.home, 'owner', 'busy')
    const service = await startService(t, scene, { tags: ['constellation.reach.connections=2'], serve: echo })
    const [[first]] = [await service.open(), await service.open(scene.third)]
    t.match(await receive(await service.connect()), RESET)
    t.same([await busy(), service.accepted.length], [1, 2])
    await receive(first.end())
    await until(async () => echoes(await service.connect()), { why: 'a place is free again' })
  },

  async 'the quota of bytes counts all connections together, and loses none'(t, scene) {
    const service = await startService(t, scene, { tags: ['constellation.reach.rate=1MB'] })
    const [near, far] = [await service.open(), await service.open(scene.third)]
    const from = performance.now()
    const received = Promise.all([receive(near[0]), receive(far[1])])
    const sent = await Promise.all([send(near[1], 1_500_000), send(far[0], 1_500_000)])
    t.same(await received, sent)
    const ms = performance.now() - from
    // The bytes of the first second pass at once.
    t.ok(ms >= 1950 && ms < 10_000, '3 MB take two seconds', { ms })
  },

  async 'beyond the bound of an agent the answer is busy'(t, scene) {
    const service = await startService(t, scene, { serve: echo })
    const fourth = scene.host('fourth')
    for (const [caller, full, side, max] of [
      [scene.front, scene.home, 'owner', CONNECTIONS_MAX.home],
      [fourth, fourth, 'caller', CONNECTIONS_MAX.fourth],
    ] as const) {
      await carriesNothing(scene)
      const busy = await counter(full, side, 'busy')
      const open: Socket[] = []
      for (let i = 0; i < max; i++) open.push((await service.open(caller))[0])
      t.notOk(await service.connect(caller).then(echoes, () => false), `one more than the ${side} may`)
      t.same([await busy(), await full.metric(/^constellation_reach_connections\b/)], [1, max])
      t.same(
        await Promise.all(open.map((socket) => echoes(socket))),
        open.map(() => true),
        'the others go on',
      )
      for (const socket of open) socket.end()
    }
    await carriesNothing(scene)
    t.ok(await echoes(await service.connect()))
  },

  async 'a holder of the cluster key gets only what the owner announces'(t, scene) {
    const { front, home } = scene
    let strays = 0
    const secret = await home.listen(() => strays++)
    t.teardown(() => void secret.close())
    const { address: host, port: secretPort } = secret.address() as AddressInfo
    await scene.register(home, 'secret', { host, port: secretPort }, ['constellation.tunnel=false'])
    const service = await startService(t, scene, { serve: echo })
    const [, { localPort: port }] = await service.open()
    const keys = [parseClusterKey(readFileSync(join(scene.folder, 'cluster.key'), 'utf8'))]
    const listen = { host: front.site.host, port: 0 }
    const { mesh } = await makeNode(t, scene.folder, { clusterName: 'constellation', keys, listen })
    await mesh.start()
    const signal = AbortSignal.timeout(20_000)
    const { socket } = await mesh.sockets.open(
      await mesh.dial(home.site.address, signal),
      'tunnels/1',
      signal,
    )
    const carrier = new Carrier(socket, { clock: systemClock, ...counters() })
    t.teardown(() => carrier.destroy())
    const announced = { service: service.name, id: service.name, port }
    for (const request of [
      { service: 'secret', id: 'secret', port: secretPort },
      { ...announced, port: secretPort },
      { ...announced, port: home.site.ports.http },
      { ...announced, service: 'secret' },
      { host, port: secretPort },
      null,
    ])
      await t.rejects(carrier.open(request, signal), { code: 'RCH_UNKNOWN' }, JSON.stringify(request))
    await carrier.open({ ...announced, host: '127.0.0.1', address: '127.0.0.1' }, signal)
    await until(() => service.accepted.length === 2, { why: 'a host in the request changes nothing' })
    t.equal(strays, 0)
  },

  async 'without a quorum old connections go on, and new services get tunnels'(t, scene) {
    const [old] = await (await startService(t, scene, { serve: echo })).open()
    await Promise.all([scene.third, scene.host('fourth')].map(({ agent }) => agent.kill()))
    await until(async () => (await scene.front.agent.status()).leader === null, { why: 'there is no leader' })
    t.ok(await echoes(old))
    t.ok(await echoes(await (await startService(t, scene, { serve: echo })).connect()))
    t.equal((await scene.front.agent.status()).leader, null)
  },

  async 'a revoked host loses its streams in both directions, and gets no new ones'(t, scene) {
    const { front, third } = scene
    const [atHome, atThird] = [await startService(t, scene), await startService(t, scene, { owner: third })]
    const [[, calledByThird], [callsThird], [kept, keptServer]] = [
      await atHome.open(third),
      await atThird.open(),
      await atHome.open(),
    ]
    const ends = Promise.all([receive(calledByThird), receive(callsThird)])
    t.match(await front.agent.ask('/api/v1/revoked/third', { method: 'PUT', timeoutMs: 90_000 }), {
      status: 200,
    })
    t.match(await ends, [RESET, RESET])
    t.notOk(await third.connect(atHome.place).then(echoes, () => false))
    t.equal(atHome.accepted.length, 2)
    echo(keptServer)
    t.ok(await echoes(kept), 'the others keep theirs')
  },
}
