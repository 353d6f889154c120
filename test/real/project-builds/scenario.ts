import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, globSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readOrEmpty } from '../../../runtime/read.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { BASE, openSite, PATIENT } from './site.ts'

t.setTimeout(540_000)
const { cluster, folder, env, write, docker, deploy } = await openSite(t)
const WITHOUT_DOCKER = { PATH: '/nonexistent' }
const LARGE_BYTES = 20e6
const DOCKERFILE = `FROM ${BASE} AS app
COPY large /large
ARG TOKEN
RUN echo $TOKEN > /token
COPY src /src
FROM app
RUN false
`
const compose = (build: string, more = ''): string => `x-app: &app
  build: { network: none, args: [TOKEN], ${build} }
  command: sleep 9999
  network_mode: none
  stop_signal: SIGKILL
  healthcheck: { test: [CMD, test, -d, /], interval: 1s }
services:
  web: *app
  ${more}
`
const inline = (steps: string): string => `dockerfile_inline: ${JSON.stringify(`FROM ${BASE}\n${steps}\n`)}`
const inWeb = async (node: 'n1' | 'n2', script: string): Promise<string> =>
  docker(node, 'exec', await docker(node, 'ps', '-q', '-f', 'name=shop-web'), 'sh', '-c', script)
const tagsOn = async (node: 'n1' | 'n2' | 'caller', part: string): Promise<string[]> =>
  (await docker(node, 'images', '--format', '{{.Repository}}:{{.Tag}}'))
    .split('\n')
    .filter((tag) => tag.includes(part))
const deployed = async (...how: Parameters<typeof deploy>): ReturnType<typeof deploy> => {
  const result = await deploy(...how)
  if (result.code !== 0) throw new Error(result.out + result.err)
  t.comment(`${how[0]}: ${result.fromCaller} bytes from the caller, ${result.betweenHosts} between the hosts`)
  return result
}

write('compose.yaml', compose('target: app', 'worker: { <<: *app, image: registry.invalid/worker }'))
write('Dockerfile', DOCKERFILE)
write('.dockerignore', '**/*.log\ncompose.yaml\n')
write('large', randomBytes(LARGE_BYTES))
write('src/page', 'one')
write('src/debug.log', 'ignored')

await t.test(
  'a caller without Docker has a host build on a private base, once for two services',
  async (t) => {
    const dry = await deployed('--build --dry-run')
    t.match(dry.out, /shop-web +to be built for linux/)
    t.equal(dry.err, '')
    const { err, out, betweenHosts } = await deployed('--build --on n1,n2', WITHOUT_DOCKER)
    t.match(err.match(/^Building .*/gm), [/"shop-web" for linux\/\w+ on n1$/])
    t.notMatch(err + out, env.TOKEN)
    t.equal(await inWeb('n2', 'cat /token /src/*'), `${env.TOKEN}\none`)
    t.ok(betweenHosts > LARGE_BYTES && betweenHosts < 2 * LARGE_BYTES, 'the image travels once')
    for (const left of ['build', 'build-config/config.json'])
      t.notOk(existsSync(join(cluster.agent('n1').dataDir, left)), left)
  },
)

await t.test(
  'an unchanged source is neither sent nor built, and only --build looks at a changed one',
  async (t) => {
    write('src/page', 'one')
    write('src/debug.log', 'still ignored')
    const same = await deployed('--build --json')
    t.equal(JSON.parse(same.out).plan.changesNothing, true)
    t.notMatch(same.err, /Building/)
    write('src/page', 'two')
    t.match((await deployed('')).out, /worker +as built before.*Nothing has changed/s)
  },
)

await t.test('a small change on a host costs the context, but not the image', async (t) => {
  const { fromCaller, betweenHosts, out } = await deployed('--build --json', WITHOUT_DOCKER)
  t.equal(JSON.parse(out).plan.version, 2)
  t.equal(await inWeb('n2', 'cat /src/page'), 'two')
  t.ok(fromCaller > LARGE_BYTES)
  t.ok(betweenHosts < 1e6)
})

await t.test("a small change with the caller's Docker sends only its layer", async (t) => {
  write('compose.yaml', compose('target: app'))
  write('src/page', 'three')
  t.match((await deployed('--build')).err, /with your Docker/)
  write('src/page', 'four')
  const { fromCaller, betweenHosts, err } = await deployed('--build')
  t.match(err, /Sent 1 of 4 layers to n1/)
  t.equal(await inWeb('n2', 'cat /src/page'), 'four')
  t.ok(fromCaller < 100_000)
  t.ok(betweenHosts < 1e6)
  t.equal((await tagsOn('caller', 'shop-web')).length, 1, 'the caller keeps only the newest')
})

await t.test('a failure shows its cause, also from another host', async (t) => {
  write('compose.yaml', compose(`context: src, ${inline('RUN cat /missing')}`))
  for (const on of ['n2', 'local'])
    t.match(await deploy(`--build-on ${on}`), {
      code: 1,
      err: /No such file.*cannot build "shop-web".*nothing has changed/s,
    })
  t.match(await deploy('--build-on local', WITHOUT_DOCKER), { code: 1, err: /no Docker answers/ })
})

await t.test('Ctrl-C ends a build, whose arguments no process shows', async (t) => {
  const seconds = 100_000 + process.pid
  write('compose.yaml', compose(`context: src, ${inline(`RUN sleep ${seconds}`)}`))
  const commands = (): string => globSync('/proc/[0-9]*/cmdline').map(readOrEmpty).join('\n')
  const isBuilding = (): boolean => new RegExp(`sleep.${seconds}\\b`).test(commands())
  for (const on of ['n2', 'local']) {
    const child = spawn(cluster.program, ['deploy', folder, '--build-on', on], {
      env,
      stdio: 'ignore',
      timeout: 60_000,
    })
    await until(isBuilding, PATIENT)
    t.ok(commands().includes('--build-arg=TOKEN\0'))
    child.kill('SIGINT')
    t.strictSame(await once(child, 'exit'), [1, null])
    await until(() => !isBuilding(), PATIENT)
  }
})

await t.test('a second host keeps the image of a project with data, and a removal tidies all', async (t) => {
  write('compose.yaml', compose(`context: src, ${inline('VOLUME /data')}`))
  t.match((await deployed('--build --name notes --on n2')).out, /is a VOLUME of the image/)
  await until(async () => (await tagsOn('n1', 'notes-web')).length === 1, PATIENT)
  t.match(await runInProcess(['projects', 'remove', 'shop'], { env }), { code: 0 })
  await until(
    async () => [...(await tagsOn('n1', 'shop-web')), ...(await tagsOn('n2', 'shop-web'))].length === 0,
    PATIENT,
  )
  t.equal((await tagsOn('n1', 'builds/new')).length, 1, 'only the last build is still reserved')
})
