import { generateClusterKey } from '../../discovery/mesh/handshake/cluster-key.ts'
import type { AgentProcess } from '../real/agent-process.ts'
import { until } from '../until.ts'
import { type Fault, type FaultContext, hold, roles } from './fault.ts'
import { replaceable, replaceNode } from './faults-cluster.ts'

/** Faults that leave a node without the rules of its cluster. `AccessWorkload` tries the forbidden writes. */
export const ACCESS_FAULTS: readonly Fault[] = [
  {
    name: 'missed-deletion',
    sentence: 'a token is deleted while a follower is down, and is tried there from its start on',
    async run(context) {
      const { follower } = await roles(context)
      const remove = await context.access.tokenKnownTo(follower)
      await follower.stop()
      await remove().finally(() => follower.start())
      return `${follower.agent.name} was down when a token that it knew was deleted`
    },
  },
  {
    name: 'missed-switch',
    sentence: 'access control is switched on while a follower is paused',
    beginsOpen: true,
    async run(context) {
      const { follower } = await roles(context)
      follower.pause()
      try {
        await context.access.switchOn()
        await hold(context, 200, 600)
      } finally {
        follower.resume()
      }
      return `${follower.agent.name} was paused during the switch`
    },
  },
  {
    name: 'wiped-folder',
    sentence: 'a node returns without its data, founds a cluster of its own and meets the others',
    unavailable: ({ nodes }) => (nodes.etcd === null ? null : 'a node finds its cluster in etcd'),
    async run(context) {
      const { nodes, access } = context
      await access.switchOn()
      const place = replaceable(context)
      const { id } = await place.raft()
      await place.kill()
      const wiped = await nodes.wiped(place)
      try {
        wiped.start()
        await until(
          async () => {
            const hasMet = (await wiped.ask('/readyz')).text.includes('two clusters')
            await useWithoutToken(context, wiped)
            return hasMet
          },
          { within: 60_000, why: 'the wiped node meets the others' },
        )
        await hold(context, 500, 1500)
        await lookForTraces(context)
      } finally {
        await wiped.stop()
        await replaceNode(context, place, id)
      }
      return `${wiped.name} met the others as a cluster of its own`
    },
  },
]

async function useWithoutToken({ nodes, random, access }: FaultContext, wiped: AgentProcess): Promise<void> {
  const put = (path: string, body: object) => wiped.ask(path, { method: 'PUT', body: JSON.stringify(body) })
  await put('/api/v1/keyring/install', { key: generateClusterKey() })
  await put('/v1/agent/service/register', { Name: 'stray' })
  await put('/v1/event/fire/stray', {})
  const { name } = random.pick(nodes.up).agent
  for (const path of [`/api/v1/nodes/${name}/debug/keys`, `/v1/catalog/node/${name}`]) {
    const { status, text } = await wiped.ask(path)
    if (status === 200 && text.trim() !== 'null')
      access.violations.add(`a node of another cluster has read ${path}`)
  }
}

async function lookForTraces({ access }: FaultContext): Promise<void> {
  const { keys } = (await access.insist('/api/v1/keyring')).json() as { keys: unknown[] }
  if (keys.length > 1) access.violations.add('a node of another cluster has installed a cluster key')
  for (const path of ['/v1/catalog/services', '/v1/event/list']) {
    if ((await access.insist(path)).text.includes('stray'))
      access.violations.add(`a node of another cluster has changed ${path}`)
  }
}
