/* Two clusters of one host each, which reach the same backup disk. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { idle, PATIENT } from './site.ts'

const SLOW = { timeout: 300_000 }

async function startCluster() {
  const engine = new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])
  t.teardown(() => engine.close())
  const cluster = await Cluster.create(t)
  const socket = join(cluster.folder, 'n1.sock')
  const [agent] = await cluster.addFounders(['n1'], () => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: socket,
      CONSTELLATION_PROVIDERS_DOCKER: 'true',
      CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
      CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
      CONSTELLATION_PROJECTS_DATA_DIR: join(engine.folder, 'projects'),
    },
  }))
  await engine.start()
  await cluster.start()
  await until(async () => (await agent.json('/api/v1/projects')).hosts.length === 1, PATIENT)
  const cli = async (line, ...more) => {
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${socket}` }
    const { code, out, err } = await runInProcess([...line.split(' '), ...more], { env })
    return { code, text: out + err }
  }
  return { engine, cli, policy: () => agent.json('/api/v1/projects/shop/backups/policy') }
}

t.setTimeout(900_000)
const first = await startCluster()
const [second] = await Promise.all([startCluster(), first.engine.load()])
const [disk, shop, password] = ['disk', 'shop', 'password'].map((name) => join(first.engine.folder, name))
for (const folder of [disk, shop]) mkdirSync(folder)
writeFileSync(password, 'sesame')
writeFileSync(
  join(shop, 'compose.yaml'),
  JSON.stringify({ services: { db: idle(['db:/data']) }, volumes: { db: {} } }),
)
const access = `${disk} --password-file ${password}`

await t.test('a restore brings back the schedule, and takes the repository over', SLOW, async (t) => {
  t.match(await first.cli(`deploy ${shop}`), { code: 0 })
  await first.cli('projects exec shop db -- sh -c', 'busybox head -c 9000000 /dev/urandom >/data/large')
  const added = await first.cli(
    `projects backup shop --to ${access} --every 6h --keep 3d --verify-every never`,
  )
  t.match(added, { code: 0, text: /Done: backup/ })
  t.match(await second.cli(`projects restore shop --from ${access} --yes`), {
    code: 0,
    text: /every 6\s+hours.*belong\s+to\s+another\s+cluster/s,
  })
  await until(async () => (await second.policy()).tasks[0].lastOk, { ...PATIENT, why: 'a backup follows' })
  t.match((await second.policy()).targets, [{ everyMs: 21_600_000, keep: { daily: 3 } }])
  t.match(
    await first.cli('projects backup shop'),
    { code: 1, text: /another cluster owns/ },
    safety('it stops'),
  )
  await until(async () => /has taken over/.test((await first.cli('status')).text), PATIENT)
})

await t.test(
  'the first cluster takes it back, and repairs the damage that a reader has met',
  SLOW,
  async (t) => {
    const spoil =
      'dd if=/dev/zero of="$(ls -S "$1"/shop/data/*/* | head -n 1)" bs=1000 count=8000 conv=notrunc'
    execFileSync('sh', ['-ec', spoil, 'sh', disk], { stdio: 'ignore' })
    t.match(await first.cli('projects backup shop --verify'), { code: 1, text: /the repository is damaged/ })
    t.match(await first.cli(`projects backup shop --to ${disk} --take-over`), {
      code: 0,
      text: /was repaired/,
    })
    t.match(await first.cli('projects backup shop --verify'), { code: 0 }, safety('the new backup is whole'))
    t.match(await second.cli('projects backup shop'), { code: 1, text: /another cluster owns/ })
  },
)
