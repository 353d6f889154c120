// @long: run by `npm run test:long`

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import type { QueueReport } from '../../providers/notify/outbox/queue.ts'
import { TABLES } from '../agent/tables.ts'
import { fakeReceivers, SECRET, SIGNING_KEY } from '../providers/notify/fake-receivers.ts'
import { envOf } from '../providers/notify/fixtures.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'

interface Stage {
  readonly cluster: Cluster
  readonly fake: Awaited<ReturnType<typeof fakeReceivers>>
  /** The holder of the lease when the scenario begins, and another node. */
  readonly sender: AgentProcess
  readonly other: AgentProcess
  /** What ntfy has got in this scenario. */
  told(pattern: RegExp): ReturnType<Stage['fake']['got']>
}

const queue = (agent: AgentProcess) => agent.json<QueueReport>('/api/v1/notify')
const pass = (agent: AgentProcess, id: string) =>
  agent.ask(`/v1/agent/check/pass/service:${id}`, { method: 'PUT' })
const relayed = ({ fake }: Stage) =>
  [...new Map(fake.got('relay').map((each) => [each.headers['webhook-id'], each])).values()].flatMap(
    ({ json }) => json.data.events ?? [],
  )
const first = ({ told }: Stage, pattern: RegExp) =>
  until(() => told(pattern)[0], { why: () => [String(pattern), told(/./).map(({ shown }) => shown)] })

const add = (agent: AgentProcess, service: object) =>
  agent.ask('/v1/agent/service/register', { method: 'PUT', timeoutMs: 30_000, body: JSON.stringify(service) })
const register = (agent: AgentProcess, ID: string, Status = 'critical', Name = ID) =>
  add(agent, { ID, Name, Check: { TTL: '1h', Status } })

async function unhealthyService(t: Test, stage: Stage): Promise<void> {
  const { other, told, fake } = stage
  await register(other, 'paused', 'passing')
  t.equal((await runCli(other, ['maint', 'enable', '--service', 'paused'])).code, 0)
  await other.ask('/v1/agent/check/fail/service:paused', { method: 'PUT' })
  await register(other, 'web', 'critical', '<img onerror=x> @everyone')
  const problem = await first(stage, /Failure: "<img onerror=x> @everyone" on n\d is critical/)
  await pass(other, 'web')
  const end = await first(stage, /Resolved: "<img/)
  t.equal(end.json.sequence_id, problem.json.sequence_id)
  t.same([told(/<img/).length, told(/paused/).length], [2, 0])
  t.ok(fake.got('heartbeat').length > 0)
}

async function failingReceiver(t: Test, stage: Stage): Promise<void> {
  const { other, sender, fake, cluster } = stage
  fake.answers.set('relay', (response) => response.writeHead(410).end(`no ${SECRET}`))
  t.match(await runCli(other, ['notify', 'test']), {
    code: 1,
    out: /ntfy +sent\nrelay +FAILED: it answered 410/,
  })
  // The sender loses its own way to ntfy, so the news has to leave through another node.
  fake.file(sender.name, `http://127.0.0.1:${await cluster.freePort()}/${SECRET}`)
  await register(other, 'new', 'passing')
  await first(stage, /notifications do not reach relay/)
  fake.file(sender.name, `${fake.base}/ntfy/${SECRET}`)
  t.match((await other.ask('/api/v1/findings')).text, 'receiver-failing::relay')
  t.match((await other.ask('/metrics')).text, /constellation_notify_failing\{receiver="relay".*\} 1/)
  t.match((await runCli(other, ['notify', 'queue'])).out, /relay +stopped.*relay +due +1 /s)
  fake.answers.clear()
  t.match((await runCli(other, ['notify', 'retry'])).out, 'will be tried now')
  await until(async () =>
    (await queue(other)).receivers.every(({ state, waiting }) => state === 'ok' && waiting === 0),
  )
  t.match(await runCli(other, ['notify', 'retry', '--id', 'x']), {
    code: 1,
    err: 'no notification has this id',
  })
  t.match(await runCli(other, ['notify', 'test', 'slack']), { code: 1, err: 'no slack below notify' })
  await first(stage, /Resolved: notifications do not reach relay/)
}

async function deadSender(t: Test, stage: Stage): Promise<void> {
  const { other, sender, fake, told } = stage
  const storm = (type: string) =>
    relayed(stage).filter((event) => event.type === type && event.data.service.startsWith('storm'))
  await Promise.all(Array.from({ length: 200 }, (_, i) => add(sender, { Name: `storm${i}` })))
  await until(() => storm('service-up').length === 200)
  fake.answers.set('ntfy', (response) => told(/"db"/).length === 1 || response.end())
  await register(other, 'db')
  const { raw } = await first(stage, /Failure: "db"/)
  await sender.kill()
  const death = await first(stage, new RegExp(`Failure: ${sender.name} .* does not answer`))
  t.match(death.shown, '200 services down with it: "storm0"')
  await until(() => storm('service-down').length >= 200)
  await until(async () => (await queue(other)).receivers.every(({ waiting }) => waiting === 0))
  t.same(
    told(/"db"/).map((each) => each.raw),
    [raw, raw],
    'one repeat, with the same id',
  )
  t.same([told(/storm/).length, storm('service-up').length, storm('service-down').length], [1, 200, 200])
  fake.answers.clear()
  sender.start()
  await first(stage, new RegExp(`Resolved: ${sender.name} `))
}

async function lostQuorum(t: Test, stage: Stage): Promise<void> {
  const { other, cluster, fake, told } = stage
  await Promise.all(cluster.others(other).map((agent) => agent.kill()))
  const alarm = await first(stage, /\(direct\) Failure: no quorum/)
  t.match(alarm.shown, `Sent directly by ${other.name}`)
  const beats = fake.got('heartbeat').length
  await register(other, 'cache')
  await first(stage, /\(direct\) Failure: "cache"/)
  t.equal(fake.got('heartbeat').length, beats, 'no heartbeat without a quorum')
  t.same(told(/Failure: (n\d \(|"db")/), [], 'it calls no host dead and repeats nothing')
  await cluster.heal()
  await until(() => told(/Resolved: /).some(({ json }) => json.sequence_id === alarm.json.sequence_id))
  t.equal(told(/Failure: "cache"/).length, 1)
}

async function secrets(t: Test, { cluster, other }: Stage): Promise<void> {
  const archive = join(cluster.folder, 'debug.tar.gz')
  await runCli(other, ['debug', '--interval', '0s', '--output', archive])
  const files = readdirSync(cluster.folder, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  )
  const places = {
    'notify.ntfy.url_file': (await runCli(other, ['config', 'show'])).out,
    constellation_notify_waiting: gunzipSync(readFileSync(archive)).toString(),
    'notifications do not reach relay': JSON.stringify(await queue(other)),
    'a notification could not be sent': files
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'))
      .join(),
  }
  for (const [mark, text] of Object.entries(places))
    t.same(
      [mark, SECRET, SIGNING_KEY].map((each) => text.includes(each)),
      [true, false, false],
      mark,
    )
}

const SCENARIOS = {
  'an unhealthy service gives one message and its end, one in maintenance none': unhealthyService,
  'a receiver that fails is found, told to the others and retried': failingReceiver,
  'the sender dies with 200 services, between sending and noting': deadSender,
  'without a quorum a node sends directly, and the cluster tells the end': lostQuorum,
  'no secret is in the data, the logs, the configuration or a bug report': secrets,
}

t.test('messages of three agents', { timeout: 115_000 }, async (t) => {
  const fake = await fakeReceivers(t)
  const cluster = await Cluster.create(t)
  const { ntfy, relay, heartbeat } = fake.settings
  const ofMachine = [...TABLES.codes].filter(([code, { check }]) => check === 'disk' || code === 'overloaded')
  await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: envOf({
      after: '700ms',
      host_after: '700ms',
      end_after: '100ms',
      mute: ofMachine.map(([code]) => code).join(),
      ntfy: { ...ntfy, url_file: fake.file(name, `${fake.base}/ntfy/${SECRET}`) },
      relay: { ...relay, batch_wait: '100ms' },
      heartbeat: { ...heartbeat, every: '1s' },
    }),
  }))
  for (const [sentence, scenario] of Object.entries(SCENARIOS)) {
    await cluster.heal()
    const sender = cluster.agent(await until(async () => (await queue(cluster.agent('n1'))).sender))
    const before = fake.got('ntfy').length
    const told = (pattern: RegExp) =>
      fake
        .got('ntfy')
        .slice(before)
        .filter(({ shown }) => pattern.test(shown))
    await t.test(sentence, (t) =>
      scenario(t, { cluster, fake, sender, other: cluster.others(sender).at(-1) as AgentProcess, told }),
    )
    for (const { shown } of told(/./)) t.comment(shown)
  }
})
