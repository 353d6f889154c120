// @long: run by `npm run test:long`

import t from 'tap'
import { until } from '../until.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'
import { raftStatus } from './raft-peers.ts'

t.setTimeout(240_000)

/** The first letter of a name is the zone. Without learners, a host that joins gets a place only for the sake of its zone. */
const optionsOf = (name: string) => ({
  env: {
    CONSTELLATION_NODE_META: `zone=${name.charAt(0)}`,
    CONSTELLATION_CLUSTER_VOTERS: '3',
    CONSTELLATION_CLUSTER_LEARNERS: '0',
  },
})

t.test(
  'the voters spread over the zones, and survive the loss of the zone that founded the cluster',
  { timeout: 240_000 },
  async (t) => {
    const cluster = await Cluster.create(t)
    const founders = await cluster.addFounders(['a1', 'a2', 'a3'], optionsOf)
    await cluster.start()
    const [b1, c1] = [await cluster.add('b1', optionsOf('b1')), await cluster.add('c1', optionsOf('c1'))]
    await cluster.start([b1, c1])
    const votersAreIn = async (zones: string): Promise<void> => {
      for (const agent of [b1, c1]) {
        const isReached = async (): Promise<boolean> => {
          const { peers, joint } = await raftStatus(agent)
          return (
            joint === null &&
            peers
              .flatMap(({ name, voter }) => (voter ? name.charAt(0) : []))
              .sort()
              .join('') === zones
          )
        }
        await until(isReached, {
          within: 60_000,
          why: () => [`the voters are in ${zones}`, raftStatus(agent)],
        })
      }
    }
    await votersAreIn('abc')

    t.match(await runCli(b1, ['settings', 'set', 'cluster.voters', '5']), { code: 0 })
    await votersAreIn('aaabc')
    t.match((await runCli(b1, ['doctor'])).out, /the zone "a" has 3 of the 5 voters.*cluster\.voters\s+3/s)
    t.match(await runCli(b1, ['settings', 'set', 'cluster.voters', '3']), { code: 0 })
    await votersAreIn('abc')
    t.notMatch((await runCli(b1, ['doctor'])).out, /the zone "a"/)

    await Promise.all(founders.map((agent) => agent.kill()))
    await until(() => b1.put('after', '1'), { within: 30_000, why: 'the other zones accept a write' })
    t.equal(await c1.get('after'), '1')
  },
)
