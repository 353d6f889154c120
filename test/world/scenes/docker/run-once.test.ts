// @long
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import { type Server, whole } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { APP } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { simulate } from '../../simulate.ts'
import { ENABLED, foundHosts, type Report, UNCHECKED } from './hosts.ts'

const JOB = {
  Image: APP,
  Cmd: ['app', 'idle'],
  Labels: { ...ENABLED, 'constellation.run-once': 'true' },
  ...UNCHECKED,
}

interface Lease {
  readonly name: string
  readonly holder: string | null
}

/** Three hosts that each have the container `job`, and of which n2 is preferred. The scene fails if a second copy starts. */
class Job {
  readonly servers: readonly Server[]
  /** The scene itself starts a second copy. */
  isMeddled = false

  constructor(world: World, servers: readonly Server[]) {
    this.servers = servers
    for (const { host } of servers)
      dockerOf(host).onEvent(() => {
        const names = this.running().map(({ name }) => name)
        if (names.length > 1 && !this.isMeddled)
          world.fail(new Error(`two copies run: ${names.join(' and ')}`))
      })
  }

  static async found(world: World): Promise<Job> {
    const servers = await foundHosts(world, 3, ({ name }) => ({
      'providers.docker.run_once': true,
      'node.priority': name === 'n2' ? 10 : 100,
    }))
    const job = new Job(world, servers)
    await Promise.all(servers.map(create))
    return job
  }

  running(): Server[] {
    return this.servers.filter(({ host }) =>
      dockerOf(host)
        .containers()
        .some(({ name, isUp }) => name === 'job' && isUp),
    )
  }

  /** Waits until one copy runs, but not on `former`, and the other hosts know its host as the holder of the lease. Returns that host. */
  runs(why: string, former?: Server, within = 40_000): Promise<Server> {
    return until(
      async () => {
        const leases = await Promise.all(this.servers.filter((server) => server !== former).map(leaseOn))
        const [only, second] = this.running()
        return (
          second === undefined &&
          only !== former &&
          leases.every((lease) => lease?.holder === only?.name) &&
          only
        )
      },
      { within, why },
    )
  }
}

function create({ host }: Server): Promise<unknown> {
  return dockerOf(host).ask('POST /containers/create?name=job', JOB)
}

async function leaseOn(server: Server): Promise<Lease | undefined> {
  return (await server.api<Lease[]>('leases')).find(({ name }) => name === 'run-once/job')
}

async function reportOn(server: Server): Promise<Report['containers'][number] | undefined> {
  return (await server.api<Report>('docker')).containers.find(({ name }) => name === 'job')
}

t.test('one copy runs, whatever its user does with the containers', async (t) => {
  await simulate(async (world) => {
    const job = await Job.found(world)
    const [n1, n2] = job.servers as [Server, Server]
    t.equal((await job.runs('a copy starts')).name, 'n2', 'on the preferred host')
    t.match(await reportOn(n1), {
      instance: null,
      runOnce: { holder: 'n2', note: 'stands by: n2 holds the lease' },
    })
    t.match(await leaseOn(n2), { holder: 'n2', heldBySelf: true })

    job.isMeddled = true
    await dockerOf(n1.host).ask('POST /containers/job/start')
    t.equal((await job.runs('a copy that is started by hand is stopped')).name, 'n2')
    job.isMeddled = false

    await dockerOf(n2.host).ask('POST /containers/job/stop')
    const second = await job.runs('after docker stop another copy starts', n2)
    await dockerOf(second.host).ask('DELETE /containers/job?force=1')
    const third = await job.runs('after docker rm another copy starts', second)
    await create(second)
    await third.must(['cordon', third.name])
    await job.runs('a cordon moves it', third)
  })
})

t.test('the copy runs on through a restart of its agent, and moves when the agent leaves', async (t) => {
  await simulate(async (world) => {
    const job = await Job.found(world)
    const holder = await job.runs('a copy starts')
    const { process } = dockerOf(holder.host).container('job')
    const restarts = {
      'a kill': () => holder.agent.process?.kill('SIGKILL'),
      'a restart': () => holder.host.must(['systemctl', 'restart', 'constellation']),
    }
    for (const [what, restart] of Object.entries(restarts)) {
      await restart()
      await whole(job.servers)
      await sleep(40_000)
      t.equal((await reportOn(holder))?.runOnce?.note, 'this node holds the lease')
      t.equal(process?.ending, null, `its container has run on through ${what}`)
    }
    await holder.ask('/v1/agent/leave', { method: 'PUT' })
    await job.runs('an agent that leaves gives the copy up', holder, 20_000)
  })
})

t.test('a holder that is frozen, cut off or without power never runs beside its successor', async (t) => {
  await simulate(async (world) => {
    const job = await Job.found(world)
    const faults: Record<string, (server: Server) => () => unknown> = {
      'a frozen agent'({ agent }) {
        // The watchdog may replace the agent before the lease is free, and the next agent would do the guard's work.
        const freezing = setInterval(() => agent.process?.kill('SIGSTOP'), 10)
        return () => {
          clearInterval(freezing)
          agent.process?.kill('SIGCONT')
        }
      },
      'a cut': ({ host }) => world.network.cut([host]),
      'a power cut': ({ host }) => host.powerOff(),
    }
    for (const [what, begin] of Object.entries(faults)) {
      const holder = await job.runs(`a copy runs before ${what}`)
      const end = begin(holder)
      const successor = await job.runs(`another copy starts after ${what}`, holder, 60_000)
      end()
      await whole(job.servers)
      await sleep(10_000)
      t.same(
        job.running().map(({ name }) => name),
        [successor.name],
        `it does not move back after ${what}`,
      )
    }
  })
})
