import { setTimeout as sleep } from 'node:timers/promises'
import type { Container, Run } from './container.ts'
import type { Engine } from './engine.ts'
import { Output } from './output.ts'
import { exitCodeOf, feed, spawnIn } from './processes.ts'
import { Refusal } from './requests.ts'

const DEFAULTS = { intervalMs: 30_000, timeoutMs: 30_000, retries: 3 }
const RESULTS_KEPT = 5

interface Result {
  readonly ExitCode: number
  readonly Output: string
}

/** The field `State.Health` of the API. */
export interface Health {
  Status: 'starting' | 'healthy' | 'unhealthy'
  FailingStreak: number
  Log: readonly (Result & { readonly Start: string; readonly End: string })[]
}

/** Runs the HEALTHCHECK of a container, if it has one, until this run ends. */
export async function watchHealth(engine: Engine, container: Container, run: Run): Promise<void> {
  const {
    Test = [],
    Interval = 0,
    Timeout = 0,
    StartPeriod = 0,
    Retries,
  } = container.config.Healthcheck ?? {}
  const [kind, ...words] = Test
  if (kind !== 'CMD' && kind !== 'CMD-SHELL') return
  const argv = kind === 'CMD' ? words : ['/bin/sh', '-c', ...words]
  const health: Health = { Status: 'starting', FailingStreak: 0, Log: container.health?.Log ?? [] }
  container.health = health
  for (;;) {
    await sleep(Interval / 1e6 || DEFAULTS.intervalMs)
    if (run.process.ending !== null) return
    if (container.status === 'paused') continue
    const [Start, before] = [engine.now(), health.Status]
    const isEarly = before === 'starting' && engine.host.nowMs() - run.process.startedMs < StartPeriod / 1e6
    const result = await probe(engine, container, run, argv, Timeout / 1e6 || DEFAULTS.timeoutMs)
    if (run.process.ending !== null) return
    health.Log = [...health.Log, { Start, End: engine.now(), ...result }].slice(-RESULTS_KEPT)
    if (result.ExitCode === 0) Object.assign(health, { Status: 'healthy', FailingStreak: 0 })
    else if (!isEarly && ++health.FailingStreak >= (Retries || DEFAULTS.retries)) health.Status = 'unhealthy'
    if (health.Status !== before) engine.tell(container, `health_status: ${health.Status}`)
  }
}

async function probe(
  engine: Engine,
  container: Container,
  run: Run,
  Cmd: readonly string[],
  timeoutMs: number,
): Promise<Result> {
  for (const action of ['exec_create', 'exec_start']) engine.tell(container, `${action}: ${Cmd.join(' ')}`)
  try {
    const process = spawnIn(engine.host, container, run, { Cmd })
    const output = new Output(engine, false, true)
    output.collect(process)
    feed(process, null)
    let isLate = false
    const limit = setTimeout(() => {
      isLate = true
      process.kill('SIGKILL')
    }, timeoutMs)
    const ExitCode = exitCodeOf(await process.ended())
    clearTimeout(limit)
    output.close()
    engine.tell(container, 'exec_die', { exitCode: String(ExitCode) })
    if (isLate) return { ExitCode: -1, Output: `Health check exceeded timeout (${timeoutMs / 1000}s)` }
    return { ExitCode, Output: output.text }
  } catch (error) {
    return { ExitCode: -1, Output: Refusal.from(error).message }
  }
}
