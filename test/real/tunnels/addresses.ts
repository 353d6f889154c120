import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { addressFor, LOOPBACK_RANGE, parseRange } from '../../../providers/reach/addresses.ts'
import { tunnelKey } from '../../../providers/reach/tunnels/claims.ts'
import { until } from '../../until.ts'
import { echo, echoes } from './bytes.ts'
import type { Host, Place } from './host.ts'
import { TUNNEL_PORT } from './scene.ts'
import { startService } from './service.ts'
import type { Scenario } from './streams.ts'

const TWIN_PORT = 9000

/** A name of a service for each of two nodes, such that both would choose the same address. */
function collidingNames(first: string, second: string): readonly [string, string] {
  const range = parseRange(LOOPBACK_RANGE)
  const choice = (node: string, id: string) =>
    addressFor(tunnelKey(node, { id }, TWIN_PORT), range, 'tunnels', () => false)
  const names = Array.from({ length: 5000 }, (_, i) => `twin-${i}`)
  const byAddress = new Map(names.map((name) => [choice(first, name), name]))
  for (const name of names) {
    const other = byAddress.get(choice(second, name))
    if (other !== undefined) return [other, name]
  }
  throw new Error('no two names collide')
}

/** What can go wrong with the local address of a tunnel. */
export const ADDRESS_SCENARIOS: Readonly<Record<string, Scenario>> = {
  async 'of two instances that chose one address, one moves'(t, scene) {
    const { front, home, third } = scene
    const [homeName, thirdName] = collidingNames('home', 'third')
    const announce = async (owner: Host, name: string): Promise<Place> => {
      const place = { host: owner.site.host, port: TWIN_PORT }
      const server = await owner.listen((socket) => socket.resume().end(owner.site.name), place)
      t.teardown(() => void server.close())
      await scene.register(owner, name, place, ['constellation.tunnel=true'])
      return scene.tunnelOf(name, owner, owner)
    }
    // Neither hears of the other before it has chosen.
    const mends = [home, third].map((host) => host.drop('meta l4proto tcp'))
    const chosen = await Promise.all([announce(home, homeName), announce(third, thirdName)]).finally(() => {
      for (const mend of mends) mend()
    })
    t.same(chosen[0], chosen[1], 'they collide')
    const answerAt = async (name: string, owner: Host) =>
      text(await front.connect(await scene.tunnelOf(name, front, owner)))
    const answers = () => Promise.all([answerAt(homeName, home), answerAt(thirdName, third)]).catch(String)
    await until(async () => String(await answers()) === 'home,third', {
      why: () => ['each address leads to its owner', answers()],
    })
    for (const caller of scene.hosts) {
      const kept = await scene.tunnelOf(homeName, caller, home)
      t.same(kept, chosen[0], `${caller.site.name} has the lower name at the old address`)
    }
  },

  async 'a listener at all addresses is a finding, and tunnels work once it has gone'(t, scene) {
    const { front, home } = scene
    const tags = ['traefik.enable=true']
    const service = await startService(t, scene, { tags, serve: echo })
    await t.rejects(
      front.listen(() => {}, { host: '0.0.0.0', port: TUNNEL_PORT }),
      { code: 'EADDRINUSE' },
    )
    await front.agent.stop()
    const squatter = await front.listen((socket) => socket.destroy(), { host: '0.0.0.0', port: TUNNEL_PORT })
    t.teardown(() => void squatter.close())
    await scene.heal()
    const isFound = async () =>
      (await front.agent.ask('/api/v1/findings', { timeoutMs: 15_000 })).text.includes('tunnel-port-taken')
    await until(isFound)
    const documents = await Promise.all(
      [front, home].map(async ({ agent }) => (await agent.ask('/api/v1/traefik')).text),
    )
    t.match(documents[0], service.place.host)
    t.equal(documents[0], documents[1], 'the document keeps its bytes')
    await once(squatter.close(), 'close')
    await until(async () => echoes(await service.connect()), { why: 'the tunnel works' })
    await until(async () => !(await isFound()), { why: 'the finding has gone' })
  },
}
