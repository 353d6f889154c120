// @long: run by `npm run test:long`. `npm run file-faults` makes 200 changes; CONSTELLATION_TEST_SEED gives other faults.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, globSync, openSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { reportAtEnd, safety } from '../../safety.ts'
import { seededRandom } from '../../seeded-random.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster } from '../cluster.ts'
import { type ChangingOrigin, ORIGINS_MISSING, readTree, startOrigins } from './changing-origins.ts'

const CHANGES = Number(process.env.CONSTELLATION_TEST_CHANGES ?? 24)
const CHANGES_PER_FAULT = 4
/** A change has this long to reach a host before the next one overtakes it. */
const PACE_MS = 1500
const random = seededRandom(Number(process.env.CONSTELLATION_TEST_SEED ?? 1))
const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T

const socketOf = (cluster: Cluster, name: string) => join(cluster.folder, `${name}.sock`)

/** `files sync` of one source on one host, and a reader of its folder. */
function follower(t: Test, cluster: Cluster, agent: AgentProcess, origin: ChangingOrigin) {
  const folder = join(cluster.folder, `${agent.name}-${origin.name}`)
  const start = () => {
    const log = openSync(`${folder}.log`, 'a')
    const args = [
      'files',
      'sync',
      origin.name,
      folder,
      '--http-addr',
      `unix://${socketOf(cluster, agent.name)}`,
    ]
    const child = spawn(cluster.program, args, { env: {}, stdio: ['ignore', log, log] })
    closeSync(log)
    return { child, exited: once(child, 'exit') }
  }
  let running = start()
  const kill = () => running.child.kill('SIGKILL') && running.exited
  const seen = { last: null as string | null, trees: new Set<string>(), reads: 0, wrong: [] as string[] }
  const ended = new AbortController()
  const reading = (async () => {
    for (; !ended.signal.aborted; await delay(20)) {
      const tree = await readTree(folder).catch((error: Error) => error.message)
      if (tree === null && seen.last === null) continue
      // No state of an origin comes twice, so an older one would be a step back.
      if (origin.states.indexOf(tree ?? '') < Math.max(0, origin.states.indexOf(seen.last ?? '')))
        seen.wrong.push(`${folder} showed ${tree} after ${seen.last}`)
      seen.last = tree
      seen.trees.add(tree ?? '')
      seen.reads += 1
    }
  })()
  const stop = async () => {
    ended.abort()
    await reading
    await kill()
  }
  t.teardown(stop)
  const restart = async () => {
    await kill()
    running = start()
  }
  const isCurrent = () => seen.last === origin.states.at(-1)
  return { folder, origin, seen, restart, stop, isCurrent, isAlive: () => running.child.exitCode === null }
}

t.test(
  `${CHANGES} changes in git and S3, under kill -9 and servers that break off`,
  { skip: ORIGINS_MISSING, timeout: 300_000 + CHANGES * 8000 },
  async (t) => {
    const cluster = await Cluster.create(t)
    const options = (name: string) => ({ env: { CONSTELLATION_HTTP_SOCKET: socketOf(cluster, name) } })
    const agents = await cluster.addFounders(['n1', 'n2', 'n3'], options)
    const [origins] = await Promise.all([
      startOrigins(t, join(cluster.folder, 'origins'), random),
      cluster.start(),
    ])
    const run = (agent: AgentProcess, args: string[], input?: string) =>
      runInProcess(
        [...args, '--http-addr', `unix://${socketOf(cluster, agent.name)}`],
        input === undefined ? {} : { input },
      )
    for (const { name, secret, flags } of origins) {
      t.match(await run(pick(agents), ['secrets', 'set', name], secret), { code: 0 })
      t.match(await run(pick(agents), ['files', 'add', name, ...flags, '--secret', name, '--every', '1s']), {
        code: 0,
      })
    }
    const followers = agents.flatMap((agent) => origins.map((origin) => follower(t, cluster, agent, origin)))
    const wrong = () => followers.flatMap(({ seen }) => seen.wrong)
    reportAtEnd(t, 'a reader sees whole trees, in their order', wrong)
    const allCurrent = () =>
      until(() => followers.every(({ isCurrent }) => isCurrent()), {
        within: 90_000,
        why: () => ['every folder has the last change', run(pick(agents), ['files', '--json'])],
      })
    await allCurrent()

    const kill = async (victims: readonly AgentProcess[]) =>
      void (await Promise.all(victims.map((agent) => agent.kill())))
    const FAULTS: Record<string, (origin: ChangingOrigin) => unknown> = {
      'the holder is killed': async () => {
        const leases = await pick(agents)
          .leases()
          .catch(() => [])
        await kill([cluster.agent(leases.find(({ name }) => name === 'files')?.holder ?? 'n1')])
      },
      'the servers break off': () => origins.map(({ cutAfter }) => cutAfter(Math.floor(random() * 20_000))),
      'an agent is killed': () => kill([pick(agents)]),
      'the clients are killed': (origin) =>
        Promise.all(followers.filter((each) => each.origin === origin).map(({ restart }) => restart())),
      'all agents are killed': () => kill(agents),
    }
    const names = Object.keys(FAULTS)
    const errors = new Set<string>()
    const heal = async () => {
      const { sources } = await pick(agents)
        .json<{ sources }>('/api/v1/files')
        .catch(() => ({ sources: [] }))
      for (const { name, fetch } of sources) if (fetch?.error) errors.add(`${name}: ${fetch.error}`)
      for (const origin of origins) origin.cutAfter(null)
      for (const agent of agents) if (!agent.running) agent.start()
    }
    for (let i = 0; i < CHANGES; i++) {
      const origin = origins[i % origins.length] as ChangingOrigin
      await origin.change()
      void run(pick(agents), ['files', 'fetch', origin.name, '--detach'])
      if (i % CHANGES_PER_FAULT === 0) {
        // The fault falls into the fetch, the copy or the switch.
        await delay(random() * 300)
        await FAULTS[names[(i / CHANGES_PER_FAULT) % names.length] as string]?.(origin)
      }
      const hasArrived = () => followers.some((each) => each.origin === origin && each.isCurrent())
      await until(hasArrived, { within: PACE_MS }).catch(() => {})
      if (i % CHANGES_PER_FAULT === 1) await heal()
    }
    await heal()
    const healedAt = performance.now()
    await allCurrent()
    const sum = (count: (each: (typeof followers)[number]) => number) =>
      followers.reduce((all, each) => all + count(each), 0)
    t.comment(
      `all folders had the last change ${Math.round(performance.now() - healedAt)} ms after the last fault had ended`,
    )
    t.comment(
      `${sum(({ seen }) => seen.reads)} reads saw ${sum(({ seen }) => seen.trees.size)} trees in ${followers.length} folders`,
    )
    for (const error of errors) t.comment(error)
    t.same(
      wrong(),
      [],
      safety('a reader that resolves the link once sees a whole tree, and never an older one'),
    )
    t.ok(
      followers.every(({ isAlive }) => isAlive()),
      'no client has given up',
    )
    for (const { name } of origins)
      await until(
        async () => /3 of 3 hosts on/.test((await run(pick(agents), ['files', 'list', name])).out),
        { why: `${name} is shown as on all hosts` },
      )

    await Promise.all([...origins, ...followers].map(({ stop }) => stop()))
    const late = await cluster.add('n4', options('n4'))
    await cluster.start([late])
    for (const { name, states } of origins) {
      const folder = join(cluster.folder, `n4-${name}`)
      t.match(await run(late, ['files', 'sync', name, folder, '--once']), { code: 0 })
      t.equal(await readTree(folder), states.at(-1), `a late host gets ${name} with its server gone`)
    }

    const written = globSync(['n*/**', '*.log'], { cwd: cluster.folder }).map((path) =>
      join(cluster.folder, path),
    )
    const holds = (path: string, text: string) =>
      statSync(path, { throwIfNoEntry: false })?.isFile() && readFileSync(path).includes(text)
    for (const { name, secret } of origins) {
      const telling = secret.split('\n')[3] ?? secret
      t.same(
        written.filter((path) => holds(path, telling)),
        [],
        safety(`no log and no data_dir holds the secret of ${name}`),
      )
    }
  },
)
