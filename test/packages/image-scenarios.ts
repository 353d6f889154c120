import { statSync } from 'node:fs'
import t from 'tap'
import manifest from '../../package.json' with { type: 'json' }
import { type Finished, runCommand } from '../real/command.ts'
import { RealEngine } from '../real/docker/engine.ts'
import { HOST_ADDRESS } from '../real/docker/own-namespace.ts'
import { until } from '../until.ts'
import { ARCHITECTURE, built } from './built.ts'

const IMAGE = `localhost/constellation:${manifest.version}`
const KEY = 'http://127.0.0.1:8500/v1/kv/greeting'
const engine = new RealEngine('docker')
t.teardown(() => engine.close())
await engine.start()
await engine.load()

const RUN = 'run --ulimit nofile=4096 --ulimit nproc=4096'
const ON_HOST = `${RUN} --network host -v etc:/etc/constellation -v data:/var/lib/constellation`
const AGENT = `${ON_HOST} -d --name agent -v ${engine.socket}:/var/run/docker.sock -e CONSTELLATION_PROVIDERS_DOCKER=true -e CONSTELLATION_PROVIDERS_DOCKER_RESTART=true`
const GROUP = `--group-add ${statSync(engine.socket).gid}`

function docker(words: string, ...more: string[]): Promise<Finished> {
  return runCommand('docker', ['--host', `unix://${engine.socket}`, ...words.split(' '), ...more], {
    timeoutMs: 90_000,
  })
}

async function said(words: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await docker(words, ...more)
  if (code !== 0) throw new Error(`docker ${words} ended with ${code}: ${out}${err}`)
  return out + err
}

async function shows(words: string, what: RegExp): Promise<void> {
  await until(async () => what.test(await said(words)), {
    why: () => [`${words}: ${what}`, said('logs agent')],
  })
}

t.test('Docker loads the archive, and the id of a container is no name for a node', async (t) => {
  t.match(await said('load -i', built(`_${ARCHITECTURE}.oci.tar`)), IMAGE)
  t.match(await docker(`${RUN} --rm ${IMAGE}`), { code: 78, err: /id of this container.*--network host/ })
})

t.test('init prepares the volumes, and the agent answers on the loopback of the host', async (t) => {
  await said(`${ON_HOST} --rm ${IMAGE} init --node n1 --advertise ${HOST_ADDRESS}`)
  await said(`${AGENT} ${IMAGE}`)
  await until(async () => (await fetch(KEY, { method: 'PUT', body: 'hello' })).ok, {
    why: () => said('logs agent'),
  })
  t.match(await said('exec agent constellation invite'), /constellation join \w+/)
  await shows('logs agent', /--group-add \$\(stat -c %g \/var\/run\/docker.sock\)/)
  const doctor = await docker('exec agent constellation doctor')
  t.match(doctor.out, '--group-add')
  await said('stop -t 15 agent')
  t.equal(await said('wait agent'), '0\n', 'it ends in order')
  await said('rm agent')
})

t.test('with the group of the socket it finds and restarts containers, but never its own', async (t) => {
  const labels = { 'constellation.enable': 'true', 'constellation.restart': 'on-unhealthy' }
  const labelFlags = Object.entries(labels)
    .map(([name, value]) => `-l ${name}=${value}`)
    .join(' ')
  const sick = '--health-cmd false --health-interval 500ms --health-retries 1 --expose 8500'
  await said(`${AGENT} ${GROUP} ${labelFlags} ${sick} --read-only --cap-drop ALL ${IMAGE}`)
  const own = await engine.stateOf('agent')
  await shows('exec agent constellation docker', /agent@n1 +critical/)
  await engine.run('web', { labels, publish: { '80/tcp': ':8080' }, healthyWhile: '/www/index.html' })
  await shows('exec agent constellation services', new RegExp(`web .*${HOST_ADDRESS}:8080 +passing`))
  const web = await engine.stateOf('web')
  await engine.exec('web', '/bin/rm', '/www/index.html')
  await until(async () => (await engine.stateOf('web')).StartedAt !== web.StartedAt, {
    why: 'web is restarted',
  })
  t.has(await engine.stateOf('agent'), { Running: true, StartedAt: own.StartedAt })
  t.equal(await (await fetch(`${KEY}?raw`)).text(), 'hello', 'the volume kept the key')
})

t.test('it comes back after a kill, and commands reach it over its socket', async (t) => {
  await said('kill agent')
  await said('wait agent')
  await said('start agent')
  await shows(
    'exec agent constellation kv get greeting --http-addr unix:///run/constellation/agent.sock',
    /hello/,
  )
  t.match((await docker('exec agent constellation status')).out, /1 of 1 alive/)
})
