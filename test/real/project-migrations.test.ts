// @long: run by `npm run test:long`

import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findCompose } from '../../providers/projects/runner/plan/compose-program.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { until } from '../until.ts'
import { RealEngine } from './docker/engine.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from './docker/own-namespace.ts'

/** `fill` writes to the volume of its copy, and `web` fails unless it finds its own release there. */
function composeOf(release: number | 'bad'): string {
  const service = (name: string, script: string, after?: string) => ({
    image: 'localhost/bb:1',
    command: ['sh', '-ec', script],
    labels: [`note=${name} ${release}`],
    stop_signal: 'SIGKILL',
    ...(after && { depends_on: { [after]: { condition: 'service_completed_successfully' } } }),
  })
  const web = service(
    'web',
    `busybox grep -x ${release} /assets/release; exec httpd -f -p 8000 -h /www`,
    'fill',
  )
  const services = {
    migrate: service('migrate', `[ ${release} != bad ]`),
    fill: { ...service('fill', `echo ${release} >/assets/release`, 'migrate'), volumes: ['assets:/assets'] },
    web: {
      ...web,
      volumes: ['assets:/assets:ro'],
      ports: ['8000'],
      labels: [...web.labels, 'traefik.enable=true', 'traefik.http.routers.web.rule=Host(`shop.test`)'],
    },
  }
  return JSON.stringify({ services, volumes: { assets: {} }, 'x-constellation': { disposable: ['assets'] } })
}

/** Returns the notes of the containers that the engines have started since a time, in the order of their starts. */
function startsSince(engines: readonly RealEngine[], sinceMs: number): string[] {
  const query = [
    ...[`--since=${new Date(sinceMs).toISOString()}`, `--until=${new Date().toISOString()}`],
    ...['--filter=event=start', '--filter=label=note', '--format={{.TimeNano}} {{.Actor.Attributes.note}}'],
  ]
  return engines
    .flatMap(({ socket }) =>
      String(execFileSync('docker', ['-H', `unix://${socket}`, 'events', ...query])).split('\n'),
    )
    .filter(Boolean)
    .sort()
    .map((line) => line.replace(/^\d+ /, ''))
}

const hasCompose = (await findCompose(AbortSignal.timeout(30_000))) !== null
const skip =
  unavailable(['docker', 'dockerd', 'containerd']) ?? (hasCompose ? false : 'needs Compose 2 or later')
if (skip === false && !isInOwnNamespace()) {
  process.exitCode = await enterOwnNamespace()
} else {
  const { default: t } = await import('tap')
  const { Cluster } = await import('./cluster.ts')
  t.setTimeout(600_000)
  t.test('the jobs of a whole project on two hosts', { skip, timeout: 590_000 }, async (t) => {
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
    const folder = join(cluster.folder, 'shop')
    mkdirSync(folder)
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${n1.dataDir}.sock` }
    /** Runs a command, and returns the notes of the containers that it has started. */
    const notesOf = async (args: string[], code = 0): Promise<string[]> => {
      const sinceMs = Date.now()
      const result = await runInProcess(args, { env })
      t.equal(result.code, code, args.filter((each) => each !== folder).join(' '), { result })
      return startsSince(Object.values(engines), sinceMs)
    }
    const deploy = (release: number | 'bad', flags: string[], code = 0): Promise<string[]> => {
      writeFileSync(join(folder, 'compose.yaml'), composeOf(release))
      return notesOf(['deploy', folder, ...flags], code)
    }
    const onBoth = (release: number) =>
      ['migrate', 'fill', 'web', 'fill', 'web'].map((name) => `${name} ${release}`)

    t.same(await deploy(1, ['--on', 'n1']), ['migrate 1', 'fill 1', 'web 1'])
    t.same(
      await deploy(1, ['--on', 'n1,n2', '--copies', '2']),
      ['fill 1', 'web 1'],
      'a later copy fills its own volume',
    )
    t.same(await deploy(2, ['--canary', '10']), onBoth(2), 'one migration comes before the canaries')
    t.same(await notesOf(['projects', 'promote', 'shop']), [], 'the promotion repeats nothing')
    t.same(await deploy('bad', ['--canary', '10'], 1), ['migrate bad'], 'a failed migration starts no canary')
    t.same(await deploy(4, ['--canary', '10']), onBoth(4))
    t.same(
      await notesOf(['projects', 'rollback', 'shop']),
      ['fill 2', 'fill 2'],
      'a rollback fills the volumes again',
    )
    t.same(await deploy(5, ['--keep-old']), onBoth(5))
  })
}
