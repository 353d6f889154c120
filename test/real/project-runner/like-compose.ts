import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { RealEngine } from '../docker/engine.ts'
import type { Bench } from './bench.ts'
import { file, server } from './files.ts'

/** The stop comes before the supervisor has had a first look at the new container. */
export async function stoppedEarly(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  bench.onStep = (step) => {
    if (step !== 'applied db 1') return
    bench.onStep = () => {}
    execFileSync('docker', ['-H', `unix://${engine.socket}`, 'stop', 'early-db'])
  }
  const db = server(1, { restart: 'unless-stopped', container_name: 'early-db' })
  await bench.assign(await bench.add(file({ db })))
  const starts = () => bench.steps.filter((step) => step.startsWith('start')).length
  const saved = () => readFileSync(join(bench.roots.durable, bench.project.name, 'copy.json'), 'utf8')
  await until(() => starts() > 1 || /"isStopped":\s*true/.test(saved()), { within: 120_000 })
  t.equal(starts(), 1, 'it is not started again')
  await engine.ask('POST /containers/early-db/start')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready' }, 'the update goes on')
}

/** Owners and modes of secrets, and a HEALTHCHECK whose first run comes after the time limit. */
export async function particular(t: Test, bench: Bench): Promise<void> {
  const key = (target: string, more: object) => ({ source: 'key', target, ...more })
  const web = server(1, {
    user: '1234',
    secrets: [key('own', { mode: 0o600 }), key('given', { uid: '70', gid: '71', mode: 0o440 }), 'key'],
    healthcheck: { test: 'exit 0', interval: '8s' },
  })
  await bench.change({ healthyWithinMs: 1_000 })
  const compose = file({ web }, { secrets: { key: { file: './key' } } })
  await bench.assign(await bench.add(compose, { key: 'private' }))
  t.match(await bench.reported(({ state, awaited }) => state !== 'working' || awaited !== undefined), {
    text: /^waiting up to 38s for "web"/,
    awaited: ['web'],
    healthyWithinMs: 38_000,
  })
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready' }, 'it awaits the check')
  t.match(
    await bench.shell('web', 'cd /run/secrets; busybox stat -c "%a %u %g" own given key; busybox cat own'),
    /^600 1234 0\n440 70 71\n644 \d+ \d+\nprivate$/,
  )
}
