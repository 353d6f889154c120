import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { RealEngine } from '../docker/engine.ts'
import type { Bench } from './bench.ts'
import { file, server } from './files.ts'

/** What `restart` and `run` do about requests, moves and the lease. */
export async function commands(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  bench.lease('may-run')
  await bench.run(await bench.add(file({ web: server(1, { restart: 'no' }) })), { isGuarded: true })
  bench.isServedElsewhere = true
  bench.steps.length = 0
  await bench.copy.restart('web')
  t.same(bench.steps, ['applied web 1 (none)', 'stop web 1', 'start web 1 (none)', 'applied web 1'])

  const filters = encodeURIComponent('{"label":["test.guarded=commands","io.constellation.one-off"]}')
  const count = async (): Promise<number> =>
    ((await engine.ask(`GET /containers/json?filters=${filters}`)) as object[]).length
  const run = (): Promise<unknown> =>
    bench.copy
      .execute(
        'run',
        { service: 'web', command: [] },
        { signal: new AbortController().signal, accept: async () => {}, attend: (each) => each.exitCode() },
      )
      .catch(String)
  const moved = run()
  await until(async () => (await count()) > 0, { within: 60_000 })
  await bench.change({ move: { id: 'm', from: 'n1', to: 'n2', step: 'preparing', sinceMs: 0 } })
  t.match([await moved, await run(), await count()], [/was stopped.*moving to n2/, /moving to n2/, 0])
  await bench.change({ move: null })
  const fenced = run()
  await until(async () => (await count()) > 0, { within: 60_000 })
  bench.lease('must-stop')
  await until(() => bench.steps.includes('release'), { within: 60_000 })
  t.equal(await count(), 0, safety('a one-off container has ended before the release'))
  t.match([await fenced, await run()], [/has lost its lease/, /only under its lease/])
}
