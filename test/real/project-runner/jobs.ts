import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { RealEngine } from '../docker/engine.ts'
import { type Bench, IMAGE, NEVER } from './bench.ts'

const COMPOSE = JSON.stringify({
  services: {
    failing: {
      image: IMAGE,
      ports: ['80:80'],
      command: ['/bin/sh', '-c', 'cat; [ $$CONSTELLATION_JOB_TIME = 1970-01-01T00:01:00Z ] && exit 7'],
    },
    slow: { image: IMAGE, command: ['/bin/sh', '-c', 'trap "exit 0" TERM; sleep 600 & wait'] },
  },
  'x-constellation': { services: { failing: { schedule: '@daily' }, slow: { schedule: '@daily' } } },
})

/** The runs of scheduled jobs: exit codes, the time limit, the lease, and a backup. */
export async function jobs(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  t.match(await bench.run(await bench.add(COMPOSE)), { state: 'ready' })
  t.same(await bench.containers(), [], 'a deploy runs no scheduled job')
  await until(() => bench.copy.canRunJob)
  const run = (service: string, timeoutMs = 120_000) =>
    bench.copy.runJob({ id: 'a1', service, dueMs: 60_000, timeoutMs }, NEVER).catch(String)
  const filters = encodeURIComponent('{"label":["test.guarded=jobs.slow"]}')
  const count = async (): Promise<number> =>
    ((await engine.ask(`GET /containers/json?filters=${filters}`)) as object[]).length

  const failing = run('failing')
  await until(() => bench.claims.has('jobs.failing'), { within: 60_000 })
  bench.lease('may-run', /^jobs\./)
  t.match(await failing, { exitCode: 7 })
  t.same([bench.claims.size, bench.steps.at(-1)], [0, 'release'])

  const slow = run('slow', 3_000)
  await until(async () => (await count()) > 0, { within: 60_000 })
  t.equal(await bench.copy.whileStopped(count, NEVER), 0, 'a backup waits for the run')
  t.match(
    await slow,
    { exitCode: null, text: /time limit/ },
    'exit code 0 after the stop signal is no success',
  )

  bench.steps.length = 0
  const fenced = run('slow')
  await until(async () => (await count()) > 0, { within: 60_000 })
  bench.lease('must-stop')
  await until(() => bench.steps.includes('release'), { within: 60_000 })
  t.equal(await count(), 0, safety('a run has ended before the release'))
  t.match(await fenced, /lost its lease/)
}
