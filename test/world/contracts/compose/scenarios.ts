import { writeFileSync } from 'node:fs'
import t from 'tap'
import { composeAt, findCompose } from '../../../../providers/projects/runner/plan/compose-program.ts'
import { reasonIn } from '../../../../providers/projects/runner/plan/redaction.ts'
import { RealEngine } from '../../../real/docker/engine.ts'
import { until } from '../../../until.ts'
import { Server } from '../../cluster.ts'
import { sorted } from '../../programs/compose/compose.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { simulate } from '../../simulate.ts'
import { FILES, REFUSED } from './files.ts'
import { creations, IMAGE, plainRuns, type Site } from './up.ts'

const NEVER = new AbortController().signal

/** Runs Compose as the product does, and answers its output or its reason. */
async function siteAt(folder: string, socket: string, ask: Site['ask']): Promise<Site> {
  const program = await findCompose(NEVER)
  if (program === null) throw new Error('there is no Compose')
  const run = composeAt(program, { kind: 'unix', path: socket })
  const compose: Site['compose'] = async (words, more) => {
    const { isOk, out, err } = await run({ args: words.split(' '), cwd: folder, ...more }, NEVER)
    const text = (isOk ? out : reasonIn(err)).replaceAll(folder, 'FOLDER')
    return isOk ? JSON.parse(text || 'null', sorted) : { failed: text.replace(/[\da-f]{64}/g, 'ID') }
  }
  return { folder, compose, ask }
}

function configs({ folder, compose }: Site): Promise<unknown[]> {
  for (const [name, text] of Object.entries(FILES)) writeFileSync(`${folder}/${name}`, text)
  const config = (files: string, input: object = {}): Promise<unknown> =>
    compose(`-p shop ${files} config --format json`, {
      variables: { GIVEN: 'a$b', COMPOSE_PROFILES: 'on' },
      input: JSON.stringify(input),
      isWithoutEngine: true,
    })
  return Promise.all([
    config('--file compose.yaml'),
    config('--file compose.yaml --file override.yaml --file -', { 'x-values': { QUOTED: `\${QUOTED?}` } }),
    config('--file outer.yaml'),
    ...REFUSED.map((web) => config('--file -', { services: { web } })),
  ])
}

t.setTimeout(300_000)
// Some machines let no process raise its limits to those that the engine gives by default.
const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
const engine = new RealEngine('docker', ['--iptables=false', ...limits])
t.teardown(() => engine.close())
await engine.start()
await engine.load()

const observations = [configs, creations, plainRuns]
const real = await siteAt(t.testdir(), engine.socket, (...call) => engine.ask(...call))
const expected = await Array.fromAsync(observations, (observe) => observe(real))

t.test('the fake does as the real Compose does', { timeout: 120_000 }, async (t) => {
  await simulate(async (world) => {
    const { host } = new Server(world, 'n1', { docker: true })
    const docker = dockerOf(host)
    const programs = { '/bin/sleep': () => new Promise<never>(() => {}), '/bin/test': async () => 0 }
    docker.addImage(IMAGE, { programs })
    host.makeFolder('/srv/contract')
    await until(() => docker.ask('GET /version'))
    const site = await host.call(() =>
      siteAt('/srv/contract', '/run/docker.sock', (...call) => docker.ask(...call)),
    )
    for (const [index, observe] of observations.entries())
      t.strictSame(await host.call(() => observe(site)), expected[index], observe.name)
  })
})
