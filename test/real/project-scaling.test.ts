// @long: run by `npm run test:long`

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ProjectDetail } from '../../agent/features/projects/api/answers.ts'
import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { until } from '../until.ts'
import { RealEngine } from './docker/engine.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

/** It works in bursts while /busy exists in it. */
const COMPOSE = `services:
  app:
    image: localhost/bb:1
    command: [sh, -c, 'while sleep 0.5; do [ ! -e /busy ] || busybox head -c 30000000 /dev/zero | busybox md5sum; done']
    stop_signal: SIGKILL
    network_mode: none
`

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const skip = unavailable(['dockerd', 'containerd']) ?? (hasCompose ? false : 'needs Compose 2 or later')
if (skip === false && !isInOwnNamespace()) {
  process.exitCode = await enterOwnNamespace()
} else {
  const { default: t } = await import('tap')
  const { Cluster } = await import('./cluster.ts')
  t.setTimeout(600_000)
  t.test('a busy copy gets a second one on another host', { skip, timeout: 590_000 }, async (t) => {
    const engines = { n1: new RealEngine('docker'), n2: new RealEngine('docker') }
    for (const engine of Object.values(engines)) {
      t.teardown(() => engine.close())
      await engine.start()
      await engine.load()
    }
    const cluster = await Cluster.create(t)
    await cluster.addFounders(['n1', 'n2'], (name) => ({
      env: {
        CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
        CONSTELLATION_PROVIDERS_DOCKER: 'true',
        CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engines[name as 'n1' | 'n2'].socket,
        CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
        CONSTELLATION_PROJECTS_DATA_DIR: join(cluster.folder, `${name}-projects`),
      },
    }))
    await cluster.start()
    const n1 = cluster.agent('n1')
    await until(async () => (await n1.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 2, {
      within: 90_000,
    })
    const folder = join(cluster.folder, 'busy')
    mkdirSync(folder)
    writeFileSync(join(folder, 'compose.yaml'), COMPOSE)
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${n1.dataDir}.sock` }
    // The target is so low that a copy reaches it on a busy machine too.
    const deploy = await runInProcess(['deploy', folder, '--copies', '1..2', '--cpu', '2'], { env })
    t.equal(deploy.code, 0, deploy.err)
    const running = async (engine: RealEngine) =>
      ((await engine.ask('GET /containers/json')) as { Id: string }[]).map(({ Id }) => Id)
    const [first = ''] = await running(engines.n1)
    t.same(await running(engines.n2), [])

    await engines.n1.exec(first, 'sh', '-c', ': >/busy')
    const began = performance.now()
    const summary = async () => (await n1.json<ProjectDetail>('/api/v1/projects/busy')).summary
    await until(async () => (await summary()).ready === 2, { within: 180_000, why: summary })
    t.ok(performance.now() - began > 30_000, 'only after the load has lasted')
    t.same(await running(engines.n1), [first])
    t.equal((await running(engines.n2)).length, 1)
  })
}
