import { setTimeout as sleep } from 'node:timers/promises'
import { EarlyChecks } from '../../../../providers/projects/runner/early-checks.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { LocalEngine } from '../../../world/local-engine.ts'
import { t } from '../../../world/tap.ts'

const NEVER = new AbortController().signal

/** Starts a container whose check has an interval of 10 s and a timeout of 2 s, and fails so far. */
async function starting(node: string, more: object = {}) {
  const local = await LocalEngine.startOn(node)
  const commands: string[][] = []
  const routed: boolean[] = []
  const result = { code: 1, takesMs: 0 }
  const shell = (args: readonly string[]) =>
    commands.push([...args]) && sleep(result.takesMs).then(() => result.code)
  local.docker.addImage('db:1', { programs: { '/bin/sh': shell, '/bin/idle': () => new Promise(() => {}) } })
  const Healthcheck = { Test: ['CMD-SHELL', 'pg_isready'], Interval: 10e9, Timeout: 2e9, ...more }
  const container = await local.run('db', { Image: 'db:1', Healthcheck })
  const traffic = { setEarlyPass: (_id, _run, hasPassed) => routed.push(hasPassed) }
  const checks = new EarlyChecks({ timers: systemClock, engine: local.engine, traffic }, NEVER)
  const check = { intervalMs: 10_000, timeoutMs: 2_000 }
  const look = async () => ({ ...(await local.engine.inspect('db', NEVER)), isUp: true, check })
  const health = async () => checks.apply(await look()).health?.status
  const healthAfter = async (seconds: number) => {
    checks.begin(await look())
    return sleep(seconds * 1000).then(health)
  }
  return { local, container, commands, routed, result, health, healthAfter }
}

async function passed(node: string, more?: object) {
  const db = await starting(node, more)
  db.result.code = 0
  await db.healthAfter(1)
  db.result.code = 1
  return db
}

t.test("a container counts as healthy once its check passes, before Docker's first interval", async (t) => {
  const { healthAfter, commands, result, routed } = await starting('n1')
  t.same([await healthAfter(3), commands[0], routed], ['starting', ['-c', 'pg_isready'], []])
  result.code = 0
  t.same([await healthAfter(1), routed], ['healthy', [true]])
})

t.test("a later failure of Docker's own check ends the pass, and an earlier one does not", async (t) => {
  const { healthAfter, container, result, routed } = await starting('n1', { StartPeriod: 60e9 })
  await healthAfter(11)
  t.equal(container.health?.Log.length, 1)
  result.code = 0
  t.equal(await healthAfter(3), 'healthy')
  result.code = 1
  t.same([await healthAfter(8), routed], ['starting', [true, false]])
})

t.test('a pass counts neither for the next run, nor against Docker, nor for ever', async (t) => {
  const restarted = await passed('n1')
  await restarted.local.docker.ask('POST /containers/db/restart?t=0')
  t.same([await restarted.health(), restarted.routed], ['starting', [true]])
  const sick = await passed('n2')
  Object.assign(sick.container.health, { Status: 'unhealthy' })
  t.equal(await sick.health(), 'unhealthy')
  const unconfirmed = await passed('n3', { Interval: 3600e9 })
  t.same([await unconfirmed.healthAfter(12), await unconfirmed.healthAfter(4)], ['healthy', 'starting'])
})

t.test('a check that exceeds its timeout does not count, and is not repeated', async (t) => {
  const { healthAfter, result, commands } = await starting('n1')
  Object.assign(result, { code: 0, takesMs: 3000 })
  t.same([await healthAfter(6), commands.length], ['starting', 1])
})

t.test('the checks end after one interval, or after a longer start period', async (t) => {
  const failing = async (node: string, more?: object) => {
    const db = await starting(node, more)
    await db.healthAfter(11)
    db.result.code = 0
    db.local.calls.length = 0
    return [await db.healthAfter(2), db.local.calls.length > 2]
  }
  t.same(await failing('n1'), ['starting', false], 'only the test has asked the engine')
  t.same(await failing('n2', { StartPeriod: 20e9 }), ['healthy', true])
})

t.test('a check with start_interval is left to Docker', async (t) => {
  const { healthAfter, commands } = await starting('n1', { StartInterval: 5e9 })
  t.same([await healthAfter(3), commands], ['starting', []])
})
