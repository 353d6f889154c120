import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type Docker from 'dockerode'
import { stampedLines } from '../../../../providers/docker/engine/log-frames.ts'
import { after } from '../../../../providers/docker/engine/log-times.ts'
import { ATTACHED, attachTo } from '../../../../providers/docker/engine/process.ts'
import { CGROUP_ROOT, killContainers, livingContainers } from '../../../../runtime/container-groups.ts'
import { until } from '../../../until.ts'
import type { Observations } from './comparison.ts'
import { commandOf } from './scripts.ts'
import { NEVER, outputOf, verdictOf } from './subject.ts'

function policy(Name: string, MaximumRetryCount = 0): Docker.ContainerCreateOptions {
  return { HostConfig: { RestartPolicy: { Name, MaximumRetryCount } } }
}

/** What becomes of containers when the daemon ends. */
export const RESTARTS: Observations = {
  async 'a daemon that stops its containers takes no request'(s) {
    await s.run('slow', ['stubborn'], { StopTimeout: 4 })
    const restarted = s.setting.restart('SIGTERM', false)
    await sleep(2000)
    const isAnswered = await s.ask('GET /containers/json').then(Boolean, () => false)
    await restarted
    await s.ask('DELETE /containers/slow?force=1')
    return isAnswered
  },

  async 'what returns after a restart and after a crash of the daemon'(s) {
    const names = ['no', 'always', 'unless-stopped', 'on-failure'].flatMap((name) => [
      name,
      `${name}.stopped`,
    ])
    await s.create('never-started', ['stubborn'], policy('always'))
    await s.create('one-off', ['stubborn'], { HostConfig: { AutoRemove: true } })
    await Promise.all(
      names.map(async (name) => {
        await s.run(name, ['polite'], policy(name.replace('.stopped', '')))
        await s.ready(name)
        if (name.endsWith('.stopped')) await s.ask(`POST /containers/${name}/stop`)
      }),
    )
    const look = async () => ({
      bridge: (await s.ask<Docker.NetworkInspectInfo>('GET /networks/bridge')).Id,
      startedAt: (await s.inspect('always')).State.StartedAt,
    })
    const seen = []
    // The daemon that ends and the one that starts each go by their own setting.
    for (const [signal, isLive] of [
      ['SIGTERM', false],
      ['SIGKILL', true],
      ['SIGTERM', true],
      ['SIGKILL', false],
    ] as const) {
      await s.try('POST /containers/no/start')
      const before = await look()
      await s.setting.restart(signal, isLive)
      const after = await look()
      seen.push({
        running: (await s.list({}, false)).sort(),
        all: (await s.list({})).sort(),
        hasNewBridge: after.bridge !== before.bridge,
        isRestarted: after.startedAt !== before.startedAt,
        stops: (await s.events({ event: ['stop', 'die'] })).sort(),
      })
    }
    await Promise.all([...names, 'never-started'].map((name) => s.ask(`DELETE /containers/${name}?force=1`)))
    return seen
  },
}

/** The life of containers, and of the commands in them. */
export const CONTAINERS: Observations = {
  async 'each call in each state, and the events'(s) {
    await s.create('life', ['stubborn'], { Labels: { role: 'life' } })
    const { Id } = await s.inspect('life')
    const seen = [
      await verdictOf(s.create('life', ['stubborn'])),
      await verdictOf(s.create('x1', ['stubborn'], { Image: 'none:1' })),
    ]
    const verbs =
      'stop kill pause start start unpause pause start pause unpause restart?t=0 stop stop start kill'
    for (const verb of verbs.split(' '))
      seen.push(`${verb}: ${await s.try(`POST /containers/life/${verb}`)}, ${await s.stateOf('life')}`)
    return {
      seen,
      exec: await verdictOf(s.exec('life', ['exit', '0'])),
      lists: [
        await s.list({ label: ['role=life'] }),
        await s.list({ label: ['role'] }, false),
        await s.list({ label: ['role', 'other'] }),
      ],
      rename: await s.try('POST /containers/life/rename?name=later'),
      update: await s.try('POST /containers/later/update', policy('always').HostConfig),
      policy: (await s.inspect('later')).HostConfig.RestartPolicy,
      start: await s.try('POST /containers/later/start'),
      removals: [
        await s.try('DELETE /containers/later'),
        await s.try('DELETE /containers/later?force=1'),
        await s.try('DELETE /containers/later'),
      ],
      events: await s.events({ type: ['container'], container: [Id] }),
    }
  },

  async 'restart policies, and a kill through the control group'(s) {
    await Promise.all([
      s.run('failing', ['exit', '7'], policy('on-failure', 2)),
      s.run('looping', ['exit', '0'], policy('always')),
      s.run('killed', ['stubborn'], policy('unless-stopped')),
    ])
    const { Id } = await s.inspect('killed')
    const wasLiving = livingContainers(CGROUP_ROOT).has(Id)
    killContainers(CGROUP_ROOT, [Id])
    await until(
      async () =>
        (await s.inspect('killed')).RestartCount === 1 && (await s.stateOf('killed')) === 'running 0',
    )
    await s.ask('POST /containers/killed/kill')
    await until(async () => (await s.stateOf('failing')) === 'exited 7')
    const { State } = await until(async () => {
      const found = await s.inspect('looping')
      return found.RestartCount > 3 && found.State.Restarting && found
    })
    await s.ask('POST /containers/looping/stop')
    await until(async () => !(await s.inspect('looping')).State.Running)
    return {
      restarting: [State.Status, State.Running, State.Pid],
      restarts: (await s.inspect('failing')).RestartCount,
      killed: [wasLiving, await s.stateOf('killed'), livingContainers(CGROUP_ROOT).has(Id)],
      events: await s.events({ type: ['container'], container: [Id] }),
    }
  },

  async 'a missing program'(s) {
    const seen = []
    for (const [name, program] of Object.entries({ 'by-path': '/no-program', 'by-name': 'no-program' })) {
      await s.create(name, ['stubborn'], { Entrypoint: [program], ...policy('always') })
      seen.push(await s.try(`POST /containers/${name}/start`), await s.stateOf(name))
      seen.push((await s.inspect(name)).State.Error.includes(program))
    }
    return seen
  },

  async 'logs, attached input and commands'(s) {
    await s.run('printing', ['print'])
    await s.ask('POST /containers/printing/wait')
    const logs = (query: string) => s.ask<Readable>(`GET /containers/printing/logs?${query}`, {}, true)
    const HostConfig = { AutoRemove: true, LogConfig: { Type: 'none', Config: {} } }
    await s.create('attached', ['echo'], { ...ATTACHED, OpenStdin: true, StdinOnce: true, HostConfig })
    const unlogged = await s.try('GET /containers/attached/logs?stdout=1')
    const attached = await attachTo(s.engine, 'attached', NEVER)
    attached.socket.end('sent early')
    await s.ask('POST /containers/attached/start')
    await s.run('host', ['stubborn'], {
      Env: ['A=1', 'B=2'],
      User: '7:8',
      WorkingDir: '/new',
      Hostname: 'own',
    })
    const stamped = await Array.fromAsync(stampedLines(await logs('stdout=1&timestamps=1')))
    const last = stamped.at(-1)?.time ?? ''
    const from = async (time: string) =>
      outputOf(
        await logs(`stdout=1&since=${Date.parse(`${time.slice(0, 19)}Z`) / 1000}${time.slice(19, -1)}`),
      )
    return {
      whole: await outputOf(await logs('stdout=1&stderr=1&follow=1')),
      stamped: stamped.length,
      resumed: await from(after(last)),
      future: await outputOf(await logs(`stdout=1&since=${Date.now() / 1000 + 60}`)),
      unlogged,
      attached: [await outputOf(attached.socket), await attached.exitCode()],
      isGone: await until(async () => (await s.try('GET /containers/attached/json')).startsWith('404')),
      commands: [
        await s.exec('host', ['who']),
        await s.exec('host', ['who'], { user: '9', workdir: '/www', env: ['B=3'] }),
        await s.exec('host', ['echo'], {}, 'through'),
        (await s.exec('host', ['who'], { command: ['no-program'] })).slice(0, 3),
      ],
    }
  },

  async 'the use of processor and memory, of a container that runs and of one that has ended'(s) {
    await s.run('busy', ['spin'], { HostConfig: { Memory: 2 ** 26 } })
    const read = async () => {
      const path = 'GET /containers/busy/stats?stream=false&one-shot=true'
      const { cpu_stats: cpu, memory_stats: memory } = await s.ask<Docker.ContainerStats>(path)
      return { usedNs: cpu.cpu_usage.total_usage, usesMemory: memory.usage > 0, limit: memory.limit }
    }
    const { usedNs, ...memory } = await read()
    await until(async () => (await read()).usedNs > usedNs)
    await s.ask('POST /containers/busy/kill')
    return { memory, ended: await read() }
  },

  async 'a HEALTHCHECK, and what the product reads of a container'(s) {
    const Healthcheck = { Test: ['CMD', ...commandOf(['has', '/ok'])], Interval: 2e8, Retries: 2 }
    await Promise.all([
      s.run('checked', ['stubborn'], { Healthcheck, Labels: { a: 'b' }, ExposedPorts: { '80/tcp': {} } }),
      s.run('patient', ['stubborn'], { Healthcheck: { ...Healthcheck, StartPeriod: 600e9 } }),
    ])
    const healthOf = async (name: string) => (await s.inspect(name)).State.Health
    await until(async () => (await healthOf('checked'))?.Status === 'unhealthy')
    await until(async () => (await healthOf('patient'))?.Log.length === 3)
    const patient = await healthOf('patient')
    await s.ask('DELETE /containers/patient?force=1')
    await s.exec('checked', ['write', '/ok'])
    await until(async () => (await healthOf('checked'))?.Status === 'healthy')
    const read = async () => ({
      ...(await s.engine.inspect('checked', NEVER)),
      id: '',
      startedAt: '',
      mask: null,
    })
    const running = await read()
    await s.ask('POST /containers/checked/kill')
    return {
      patient: [patient?.Status, patient?.FailingStreak],
      running,
      stopped: (await read()).health?.status,
      events: await s.events({ event: ['health_status'] }),
    }
  },
}
