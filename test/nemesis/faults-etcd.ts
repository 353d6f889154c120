import type { EtcdServers } from '../real/etcd-servers.ts'
import { until } from '../until.ts'
import { type Fault, type FaultContext, hold, progress, roles, since } from './fault.ts'
import type { Place } from './nodes.ts'

function fault(
  name: string,
  sentence: string,
  run: (context: FaultContext, etcd: EtcdServers) => Promise<string>,
): Fault {
  return {
    name,
    sentence,
    async run(context) {
      const { etcd, places } = context.nodes
      if (etcd === null) throw new Error('the cluster is not on etcd')
      try {
        return await run(context, etcd)
      } finally {
        for (const relay of places.flatMap(({ name }) => etcd.relaysOf(name))) relay.release()
        await etcd.heal()
      }
    },
  }
}

/** Waits until a write through each node succeeds. */
async function goesOn(context: FaultContext): Promise<string> {
  const began = performance.now()
  for (const { agent } of context.nodes.places) await until(() => agent.put('after-fault', String(began)))
  const seen = `all nodes wrote again after ${since(began)}`
  await progress(context, 30)
  return seen
}

async function says({ agent }: Place, words: RegExp): Promise<void> {
  const readyz = async () => (await agent.ask('/readyz')).text
  await until(async () => words.test(await readyz()), {
    why: () => [`${agent.name} says ${words}`, readyz()],
  })
}

/** Orders a move, and kills a node soon after it has seen the seal. */
async function migrate(context: FaultContext, to: string): Promise<string> {
  const { nodes, random } = context
  const order = ({ agent }: Place) =>
    agent.ask(`/api/v1/engine?to=${to}`, { method: 'PUT', timeoutMs: 40_000 })
  const victim = random.pick(nodes.places)
  const asked = random.pick(nodes.places)
  const first = until(async () => {
    const answer = await order(asked).catch(() => ({ status: 0, text: 'no answer' }))
    return answer.status !== 409 && answer.text.trim()
  }).catch(String)
  await until(async () =>
    new RegExp(`moving to|"engine":"${to}"`).test((await victim.agent.ask('/api/v1/engine')).text),
  )
  await hold(context, 0, 500)
  await victim.kill()
  await hold(context, 0, 3000).finally(() => victim.start())
  const answer = await first
  for (const place of nodes.places) await until(async () => (await order(place)).status === 200)
  await nodes.ready()
  await progress(context, 30)
  return `to ${to} with ${victim.agent.name} killed (${answer})`
}

/** Faults of etcd, and of the ways to it. */
export const ETCD_FAULTS: readonly Fault[] = [
  fault('etcd-kill', 'kill -9 of the member that leads etcd', async (context, etcd) => {
    await etcd.kill([await etcd.leader()])
    return goesOn(context)
  }),
  fault('etcd-pause', 'SIGSTOP of the member that leads etcd', async (context, etcd) => {
    etcd.pause(await etcd.leader())
    return goesOn(context)
  }),
  fault(
    'etcd-partition',
    'the leader of etcd is cut off from the other members, but not from the agents',
    async (context, etcd) => {
      const leader = await etcd.leader()
      etcd.isolate(leader)
      const seen = await goesOn(context)
      await until(async () => (await etcd.leader()) !== leader)
      return seen
    },
  ),
  fault(
    'etcd-kill-all',
    'kill -9 of all members of etcd, until every agent says so',
    async (context, etcd) => {
      await etcd.kill()
      for (const place of context.nodes.places) await says(place, /etcd cannot be used/)
      await etcd.heal()
      return goesOn(context)
    },
  ),
  fault(
    'etcd-compaction',
    'the leading agent is cut off from etcd, and a compaction overtakes it',
    async (context, etcd) => {
      const { leader } = await roles(context)
      const relays = etcd.relaysOf(leader.place.name)
      for (const relay of relays) relay.hold('requests')
      await says(leader.place, /etcd cannot be used/)
      await context.nodes.leader(leader)
      await progress(context, 50, [leader.place])
      await etcd.compact()
      for (const relay of relays) relay.release()
      return goesOn(context)
    },
  ),
  fault('etcd-full', 'etcd reaches its quota, and later has room again', async (context, etcd) => {
    try {
      await etcd.fill()
      for (const place of context.nodes.places) await says(place, /NOSPACE/)
    } finally {
      await etcd.makeRoom()
    }
    return goesOn(context)
  }),
  fault('migrate', 'the cluster moves to Raft and back, each time with kill -9 of a node', async (context) =>
    [await migrate(context, 'raft'), await migrate(context, 'etcd')].join(', '),
  ),
]
