// @long: needs nats-server and mosquitto

import { setDefaultCACertificates } from 'node:tls'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { connect as connectToMqtt } from 'mqtt'
import t from 'tap'
import { deliver } from '../../providers/notify/receivers/deliver.ts'
import { RetainedStates } from '../../providers/notify/states.ts'
import { Bench, envOf, HOSTILE, messageOf, NEVER, optionsOf } from '../providers/notify/fixtures.ts'
import { until } from '../until.ts'
import { PASSWORD, startBrokers } from './brokers/servers.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'

const MQTT_LOGIN = { username: 'cluster', password: PASSWORD, protocolVersion: 5, reconnectPeriod: 0 }

/** Creates the stream of the manual unless it exists, and returns its messages. */
async function streamAt(servers, login = { user: 'cluster', pass: PASSWORD }) {
  await using connection = await connect({ servers, ...login })
  const { streams } = await jetstreamManager(connection)
  const { state } = await streams.add({ name: 'CONSTELLATION', subjects: ['constellation.>'] })
  const all = []
  for (let seq = 1; seq <= state.last_seq; seq++) {
    const message = await streams.getMessage('CONSTELLATION', { seq })
    all.push({ topic: message.subject, ...message.json() })
  }
  return all
}

/** Returns what a subscriber gets until a message of its own has come back, with `session` also what it has missed. */
async function heardAt(url, filter, session = {}) {
  const client = connectToMqtt(url, { ...MQTT_LOGIN, ...session })
  const heard = []
  const ended = new Promise((resolve) =>
    client.on('message', (topic, bytes) =>
      topic === 'end' ? resolve() : heard.push({ topic, ...JSON.parse(bytes) }),
    ),
  )
  await client.subscribeAsync([filter, 'end'], { qos: 1 })
  await client.publishAsync('end', '', { qos: 1 })
  await ended
  await client.endAsync()
  return heard
}

t.test('each mistake is named, and only an acknowledged message counts as sent', async (t) => {
  const { url, at, ca, login, stop } = await startBrokers(t)
  const attempt = async (name, settings) => {
    const error = await deliver(optionsOf({ [name]: settings }).receivers[0], messageOf('1'), NEVER)
    t.notMatch(`${error?.message}`, /471\d/)
    return error && `${error.code}: ${error.message}`
  }
  const byToken = { url: url('tls'), token_file: at('password') }
  t.match(
    await attempt('nats', { ...login, url: url('nats') }),
    /NTF_FAILED: no stream takes constellation.home.notices/,
  )
  await streamAt(url('nats'))
  for (const name of ['nats', 'mqtt']) {
    const good = { ...login, url: url(name) }
    t.match(
      await attempt(name, { ...good, password_file: at('wrong') }),
      /NTF_FAILED: .*refused the user or the password/,
    )
    t.match(await attempt(name, { url: good.url }), /NTF_FAILED: .*refused the user or the password/)
    t.match(await attempt(name, { ...good, password_file: at('none') }), /NTF_UNUSABLE: .*none/)
    t.match(
      await attempt(name, { ...good, user: 'reader' }),
      /NTF_FAILED: .*not let this user publish to constellation.home/,
    )
    t.match(
      await attempt(name, { ...good, url: url(name, name === 'nats' ? 'mqtts' : 'nats') }),
      /check the port/,
    )
    t.equal(await attempt(name, good), null)
  }
  t.match(
    await attempt('nats', { ...login, url: url('tls', 'nats') }),
    /NTF_FAILED: .*check the port and the scheme/,
  )
  t.match(await attempt('nats', byToken), /NTF_FAILED: the certificate of the broker is not accepted/)
  t.match(await attempt('mqtt', { ...login, url: url('mqtts') }), /NTF_FAILED: the certificate of the broker/)
  setDefaultCACertificates([ca])
  await streamAt(url('tls'), { token: PASSWORD })
  t.equal(await attempt('nats', byToken), null)
  t.equal(await attempt('nats', byToken), null)
  const stored = await streamAt(url('tls'), { token: PASSWORD })
  t.match(stored, [{ topic: 'constellation.home.notices.problem', id: '1', cluster: 'home', title: HOSTILE }])
  t.equal(stored.length, 1, 'the stream drops a repeat')
  t.equal(await attempt('mqtt', { ...login, url: url('mqtts') }), null)
  await stop()
  for (const name of ['nats', 'mqtt'])
    t.equal(await attempt(name, { url: url(name) }), 'NTF_UNREACHABLE: the connection failed (ECONNREFUSED)')
})

t.test('the retained states follow the projects, and a broker that is away is noted', async (t) => {
  const { url, login, stop, start } = await startBrokers(t)
  const bench = new Bench({ mqtt: { ...login, url: url('mqtt') } })
  let projects = ['shop', 'wiki'].map((name) => ({ name, state: 'running' }))
  const broker = bench.context.options().receivers.at(-1)
  const states = new RetainedStates(broker, bench.context, async () => ({ hosts: [], projects }))
  const step = async () => {
    bench.nowMs += await states.step(NEVER)
    return (await bench.context.store.read()).breakers.get('mqtt')
  }
  const retained = async () =>
    (await heardAt(url('mqtt'), 'constellation/home/projects/+')).map(
      ({ name, state, time }) => `${name} ${state} ${time.slice(14, 19)}`,
    )
  await step()
  t.same(await retained(), ['shop running 00:00', 'wiki running 00:00'])
  projects = [{ name: 'shop', state: 'down' }]
  await step()
  t.same(await retained(), ['shop down 00:10'])
  while (bench.nowMs <= 60_000) await step()
  t.same(await retained(), ['shop down 01:00'], 'it is renewed')
  await stop()
  projects = []
  await step()
  t.match(await step(), { isFailing: true, error: /ECONNREFUSED/ })
  await start()
  t.equal(await step(), undefined)
  t.same(await retained(), [])
})

t.test(
  'events arrive in order through a restart of the brokers and the death of the leader',
  { timeout: 180_000 },
  async (t) => {
    const { url, login, stop, start } = await startBrokers(t)
    const session = { clientId: 'test', clean: false, properties: { sessionExpiryInterval: 600 } }
    const byMqtt = await heardAt(url('mqtt'), 'constellation/+/events/#', session)
    await streamAt(url('nats'))
    const cluster = await Cluster.create(t)
    const receivers = { nats: { ...login, url: url('nats') }, mqtt: { ...login, url: url('mqtt') } }
    await cluster.addFounders(['n1', 'n2', 'n3'], () => ({
      env: envOf({ ...receivers, relay: { batch_wait: '10ms' } }),
    }))
    await cluster.start()
    const queueAt = (agent) => agent.json('/api/v1/notify')
    const names = []
    const register = async (agent) => {
      for (const Name of [0, 1, 2, 3, 4].map(() => `s${names.push(`s${names.length + 1}`)}`)) {
        await agent.ask('/v1/agent/service/register', { method: 'PUT', body: JSON.stringify({ Name }) })
        await until(async () =>
          (await runCli(agent, ['notify', 'queue', '--all', '--json'])).out.includes(`"${Name}"`),
        )
      }
    }
    const leader = await cluster.leader()
    const sender = cluster.agent(await until(async () => (await queueAt(leader)).sender))
    const [survivor] = cluster.others(leader, sender)

    await register(survivor)
    await stop()
    await register(survivor)
    if (sender !== leader) {
      await sender.kill()
      await cluster.heal()
    }
    await leader.kill()
    await cluster.leader({ not: leader })
    await register(survivor)
    await start()
    await until(async () => {
      await runCli(survivor, ['notify', 'retry'])
      return (await queueAt(survivor)).receivers.every(({ waiting }) => waiting === 0)
    })

    byMqtt.push(...(await heardAt(url('mqtt'), 'constellation/+/events/#', session)))
    for (const heard of [await streamAt(url('nats')), byMqtt]) {
      const ups = heard.filter(({ topic }) => topic.endsWith('service-up')).map(({ data }) => data.service)
      t.same([...new Set(ups)], names)
    }
    const hosts = () => heardAt(url('mqtt'), 'constellation/+/hosts/+')
    await until(async () =>
      (await hosts()).some(({ name, state }) => name === leader.name && state === 'failed'),
    )
    t.equal((await hosts()).filter(({ state }) => state === 'alive').length, 2)
    t.notMatch(cluster.agents.map((agent) => agent.logText()).join(), PASSWORD)
  },
)
