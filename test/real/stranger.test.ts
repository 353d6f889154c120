// @long: run by `npm run test:long`

import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import {
  type Behaviour,
  CLAIMS,
  claim,
  SAID_BY_A_STRANGER,
  startStranger,
} from '../discovery/mesh/stranger.ts'
import { runsMs } from '../held-up.ts'
import type { AgentProcess } from './agent-process.ts'
import { type Cluster, clusterTest, ms } from './cluster.ts'

/** It goes on for at least this long, and always restarts every node once alone and once with the others. */
const MS_MIN = Number(process.env.CONSTELLATION_TEST_STRANGER_S ?? 0) * 1_000
/** As many as an agent lets one address have before it cuts some. */
const SILENT_PER_NODE = 64
const OPENED_AT_ONCE = 16
const PAUSE_MS = 100

const line = (word: string) => Buffer.concat([Uint8Array.of(word.length + 1), Buffer.from(`${word}\n`)])
const HELLO = Buffer.concat([line('/multistream/1.0.0'), line('/constellation/noise')])
const HALF_NOISE = Buffer.concat([HELLO, Uint8Array.of(0, 32), randomBytes(16)])
/** What it writes to a mesh port before it goes silent. */
const HALVES = [Buffer.alloc(0), HELLO.subarray(0, 10), HELLO, HALF_NOISE]
const JUNK = [randomBytes(200), Buffer.concat([HALF_NOISE, randomBytes(900)]), line('x'.repeat(100))]

clusterTest(
  'a peer without the cluster key keeps no node out, whatever it says and wherever it sits',
  { nodes: 3, timeoutMs: 115_000 + 2 * MS_MIN },
  async (t, cluster) => {
    const port = await cluster.freePort()
    const stop = new AbortController()
    t.teardown(() => stop.abort())
    const count = await pester(t, cluster, { port, signal: stop.signal })
    const slowest = { stop: 0, one: 0, all: 0 }
    const note = (what: keyof typeof slowest, since: number) => {
      slowest[what] = Math.max(slowest[what], runsMs() - since)
    }
    const restart = async (
      agents: readonly AgentProcess[],
      end: (agent: AgentProcess) => Promise<unknown>,
    ) => {
      const ending = runsMs()
      await Promise.all(agents.map(end))
      note('stop', ending)
      const started = runsMs()
      for (const agent of agents) agent.start(flags(cluster, agent, port))
      await cluster.settled()
      note(agents.length === 1 ? 'one' : 'all', started)
      for (const agent of cluster.agents) t.equal(await agent.put(`by/${agent.name}`, 'x'), true, agent.name)
    }

    const until = performance.now() + MS_MIN
    let rounds = 0
    do {
      for (const agent of cluster.agents)
        await restart([agent], () => (rounds % 2 === 0 ? agent.stop() : agent.kill()))
      await restart(cluster.agents, (agent) => agent.kill())
      rounds += 1
    } while (performance.now() < until)
    stop.abort()
    for (const agent of cluster.agents) {
      const believed = agent
        .log()
        .filter(
          (record) =>
            record.reason === 'identity_in_use' || JSON.stringify(record).includes(SAID_BY_A_STRANGER),
        )
      t.strictSame(believed, [], `${agent.name} neither believes nor repeats what it was told`)
    }
    t.comment(
      `${rounds} rounds; stopped within ${ms(slowest.stop)}, one ready within ${ms(slowest.one)}, all within ${ms(slowest.all)}; ` +
        `the stranger dialled ${count.dialled} times and opened ${count.opened} silent connections`,
    )
  },
)

/** The flags of an agent that looks for the cluster at the address of the stranger first. */
function flags(cluster: Cluster, agent: AgentProcess, port: number): string[] {
  const others = cluster.agents.filter((other) => other !== agent).map(({ ports }) => ports.mesh)
  const join = [port, ...others].flatMap((each) => ['--join', `127.0.0.1:${each}`])
  return [...join, '--bootstrap-expect', '3', '--cluster-key-file', cluster.keyFile]
}

/** Talks to the mesh port of every node until the signal ends it. */
async function pester(
  t: Test,
  cluster: Cluster,
  { port, signal }: { readonly port: number; readonly signal: AbortSignal },
) {
  const count = { dialled: 0, opened: 0 }
  let turn = 0
  const { cluster: name } = await cluster.agent('n1').status()
  const claims = Object.values(CLAIMS).map((verdict) => claim(verdict, name))
  const behave: Behaviour = (connection) => claims[turn++ % claims.length]?.(connection)
  const stranger = await startStranger(t, behave, port)
  const repeat = async (step: () => unknown) => {
    while (!signal.aborted) {
      await step()
      await delay(PAUSE_MS)
    }
  }
  for (const { ports } of cluster.agents) {
    const silent = new Set<Socket>()
    const open = (bytes: Buffer | undefined) => {
      const socket = connect({ host: '127.0.0.1', port: ports.mesh }).on('error', () => {})
      socket.write(bytes ?? HELLO)
      return socket.resume()
    }
    void repeat(async () => {
      count.dialled += 1
      open(JUNK[count.dialled % JUNK.length]).setTimeout(1_000, function () {
        this.destroy()
      })
      await (await stranger.dial(`127.0.0.1:${ports.mesh}`))?.close().catch(() => {})
    })
    void repeat(() => {
      for (let i = 0; i < OPENED_AT_ONCE && silent.size < SILENT_PER_NODE; i += 1) {
        const socket = open(HALVES[count.opened % HALVES.length])
        silent.add(socket)
        socket.on('close', () => silent.delete(socket))
        count.opened += 1
      }
    })
    signal.addEventListener('abort', () => {
      for (const socket of silent) socket.destroy()
    })
  }
  return count
}
