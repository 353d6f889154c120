import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../until.ts'
import { loadRedis } from '../roles/redis-image.ts'
import { openShop, PATIENT } from './shop.ts'

t.setTimeout(280_000)
const SLOW = { timeout: 150_000 }
const { engine, n1, folder, cli, shell } = await openShop(t)
await loadRedis(engine, { hasShell: false })

/** Deploys `store`. The log of `talker` is too large for the buffers of a socket, so it is still being read when the container is removed. */
async function deploy(word: string): Promise<void> {
  const compose = `services:
  cache:
    image: redis:7
    command: [redis-server, --protected-mode, "no", --save, ""]
    environment: { WORD: ${word} }
    networks: [closed]
  beside: { image: "localhost/bb:1", command: sleep 999, stop_signal: SIGKILL, network_mode: "service:cache" }
  talker:
    image: localhost/bb:1
    command: [sh, -c, "busybox yes ${'x'.repeat(2000)} | busybox head -n 12000; echo ${word} $$PASSWORD; sleep 999"]
    environment: { PASSWORD: open-sesame-${word} }
    stop_signal: SIGKILL
    network_mode: none
networks: { closed: { internal: true } }
`
  writeFileSync(join(folder, 'compose.yaml'), compose)
  const { code, out, err } = await cli(`deploy ${folder} --name store`)
  if (code !== 0) throw new Error(out + err)
  await until(async () => (await cli('projects logs store talker -n 1')).out.includes(word), PATIENT)
}

await t.test(
  'Redis without a shell in an internal network, through another node and an update',
  SLOW,
  async (t) => {
    await deploy('first')
    const { child, shows, ended } = shell('exec $C projects forward store cache 0:6379')
    t.teardown(() => void child.kill('SIGKILL'))
    const [, port] = await shows(/Forwarding 127\.0\.0\.1:(\d+) to port 6379 of "cache" on n1/)
    const redis = (line: string) => shell(`redis-cli -p ${port} ${line}`).ended
    t.comment(await shell(`exec redis-benchmark -p ${port} -c 40 -n 4000 --csv incr count`).ended)
    t.equal(await redis('get count'), '4000\n')
    await shell(`for i in $(seq 100); do redis-cli -p ${port} incr count & done; wait`).ended
    t.equal(await redis('get count'), '4100\n')
    t.match(
      await cli(`projects forward store beside ${port}:6379`),
      { code: 1, err: /is in use; choose another/ },
      'a shared network is reached too',
    )
    t.match(await cli('projects forward store cache 0:6380'), { code: 1, err: /nothing listens there/ })
    t.match(await cli('projects forward store talker 0:80'), { code: 1, err: /no IPv4 address/ })
    await deploy('second')
    t.equal(await redis('incr count'), '1\n', 'the new container answers')
    await shell(`exec redis-cli -p ${port} monitor`).shows(/OK/)
    child.kill('SIGINT')
    t.notMatch(await ended, /Warning|Error/)
    t.equal(child.exitCode, 0)
    t.match((await cli('audit --json')).out, /store\/forward"[^}]*"cache",\s*"n1",\s*"6379"/)
    await cli('projects exec shop db', 'busybox mkdir -p /tmp; echo >/tmp/sick')
    await until(
      async () => /no healthy container/.test((await cli('projects forward shop db 0:81')).err),
      PATIENT,
    )
  },
)

await t.test('logs outlast an update, a stop and the agent, but not their project', SLOW, async (t) => {
  const words = async () =>
    (await cli('projects logs store talker --grep sesame')).out.match(/open-\S+/g)?.join()
  const both = 'open-sesame-first,open-sesame-second'
  t.equal(await words(), both)
  t.has(await cli('projects stop store'), { code: 0 })
  t.equal(await words(), both)
  await n1.kill()
  n1.start()
  await until(async () => (await words()) === both, PATIENT)
  const url = 'http://localhost/api/v1/projects/store/logs?masked&version=1&service=talker&tail=1'
  t.match(await shell(`curl -s --unix-socket ${n1.dataDir}.sock '${url}'`).ended, '"text":"first ***"')
  await until(async () => (await cli('projects remove store --volumes --yes')).code === 0, PATIENT)
  await t.resolves(until(() => readdirSync(join(n1.dataDir, 'project-logs')).length === 0, PATIENT))
})
