import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { EarlyChecks } from '../../../../providers/projects/runner/early-checks.ts'
import { FakeTimers } from '../../../fake-timers.ts'

/** A container that has just started, whose check has an interval of 10 s and a timeout of 2 s, and fails so far. */
function starting(check: object = {}) {
  const timers = new FakeTimers()
  const commands: string[][] = []
  const routed: boolean[] = []
  const result = { Running: false, ExitCode: 1 }
  const State = { Running: true, StartedAt: 'first', Health: { Status: 'starting', Log: [] as object[] } }
  const docked = {
    inspect: async () => ({
      State,
      Config: { Healthcheck: { Test: ['CMD-SHELL', 'pg_isready'], ...check } },
    }),
    exec: async ({ Cmd }) =>
      commands.push(Cmd) && { start: async () => ({ resume() {} }), inspect: async () => result },
  }
  const checks = new EarlyChecks(
    {
      timers,
      engine: { use: (_, call) => call({ getContainer: () => docked }) },
      traffic: { setEarlyPass: (_id, _run, hasPassed) => routed.push(hasPassed) },
    },
    new AbortController().signal,
  )
  const container = () => ({
    id: 'db',
    isUp: true,
    startedAt: State.StartedAt,
    health: { status: State.Health.Status },
    check: { intervalMs: 10_000, timeoutMs: 2_000 },
  })
  const healthAfter = async (seconds: number) => {
    for (let step = 0; step < 10 * seconds; step++) {
      checks.begin(container())
      await turn(timers.advance(100))
    }
    return checks.apply(container()).health?.status
  }
  return { timers, commands, routed, result, State, healthAfter }
}

async function passed() {
  const db = starting()
  db.result.ExitCode = 0
  await db.healthAfter(1)
  return db
}

t.test("a container counts as healthy once its check passes, before Docker's first interval", async (t) => {
  const { healthAfter, commands, result, routed } = starting()
  t.same([await healthAfter(3), commands[0], routed], ['starting', ['/bin/sh', '-c', 'pg_isready'], []])
  result.ExitCode = 0
  t.same([await healthAfter(1), routed], ['healthy', [true]])
})

t.test("a later failure of Docker's own check ends the pass, and an earlier one does not", async (t) => {
  const { healthAfter, State, routed } = await passed()
  State.Health.Log.push({ Start: new Date(0).toISOString(), ExitCode: 1 })
  t.equal(await healthAfter(2), 'healthy')
  State.Health.Log.push({ Start: new Date().toISOString(), ExitCode: 1 })
  t.same([await healthAfter(2), routed], ['starting', [true, false]])
})

t.test('a pass counts neither for the next run, nor against Docker, nor for ever', async (t) => {
  const [restarted, sick, unconfirmed] = [await passed(), await passed(), await passed()]
  restarted.State.StartedAt = 'second'
  t.equal(await restarted.healthAfter(0), 'starting')
  sick.State.Health.Status = 'unhealthy'
  t.equal(await sick.healthAfter(0), 'unhealthy')
  t.same([await unconfirmed.healthAfter(12), await unconfirmed.healthAfter(4)], ['healthy', 'starting'])
})

t.test('a check that exceeds its timeout does not count, and is not repeated', async (t) => {
  const { healthAfter, result, commands } = starting()
  result.Running = true
  await healthAfter(3)
  Object.assign(result, { Running: false, ExitCode: 0 })
  t.same([await healthAfter(3), commands.length], ['starting', 1])
})

t.test('the checks end after one interval, or after a longer start period', async (t) => {
  const [plain, patient] = [starting(), starting({ StartPeriod: 20e9 })]
  for (const { healthAfter, result } of [plain, patient]) {
    await healthAfter(11)
    result.ExitCode = 0
  }
  t.same([await plain.healthAfter(1), plain.timers.pending()], ['starting', []])
  t.equal(await patient.healthAfter(1), 'healthy')
})

t.test('a check with start_interval is left to Docker', async (t) => {
  const { healthAfter, commands } = starting({ StartInterval: 5e9 })
  t.same([await healthAfter(3), commands], ['starting', []])
})
