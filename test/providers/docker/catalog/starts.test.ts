import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { isClosed, Starts } from '../../../../providers/docker/catalog/starts.ts'
import { translate } from '../../../../providers/docker/catalog/translate.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { container, type InspectionParts, OPTIONS } from '../fixtures.ts'

const WEB: InspectionParts = { ports: { '80/tcp': ['0.0.0.0:8080'] }, labels: { 'traefik.enable': 'true' } }
const HELD = 'critical: starting: nothing listens on port 80/tcp yet, or only on 127.0.0.1 in the container'
const PASSING = 'passing: running; it has no HEALTHCHECK'

/** @param before the containers of the first scan */
function setUp(...before: readonly InspectionParts[]) {
  const timers = new FakeTimers()
  const port = { isClosed: true, looks: 0, changes: 0 }
  const starts = new Starts({
    timers,
    isClosed: async () => ++port.looks > 0 && port.isClosed,
    onChange: () => port.changes++,
  })
  const see = (...all: readonly InspectionParts[]) =>
    starts
      .apply(all.map((each) => translate(container(each), OPTIONS)))
      .map(({ status, output }) => `${status}: ${output}`)
  const pass = async (ms: number) => {
    for (let at = 0; at < ms; at += 50) {
      await turn()
      timers.advance(50)
    }
    await turn()
  }
  see(...before)
  return { starts, timers, port, see, pass }
}

t.test('each run of a container is held back until its port is open', async (t) => {
  const { port, see, pass } = setUp()
  t.same(see(WEB), [HELD])
  await pass(500)
  t.same([see(WEB), port.changes], [[HELD], 0])
  port.isClosed = false
  await pass(50)
  t.same([see(WEB), port.changes], [[PASSING], 1])
  see({ ...WEB, status: 'paused' })
  t.same(see(WEB), [PASSING], 'a pause is no start')
  t.same(
    see({ ...WEB, startedAt: '2026-01-02T00:00:00Z' }),
    [HELD],
    'a restart is, even if its stop was not seen',
  )
})

t.test('a port that never opens holds its container back for a minute', async (t) => {
  const { port, see, pass } = setUp()
  see(WEB)
  await pass(59_000)
  t.same(see(WEB), [HELD])
  await pass(2_000)
  t.same(see(WEB), [PASSING])
  t.ok(port.looks < 150, `${port.looks} looks`)
})

t.test('what ran before the agent, has a check or has no route is not held back', async (t) => {
  const paused = { ...WEB, id: 'paused' }
  const { port, see } = setUp(WEB, { ...paused, status: 'paused' })
  const others: readonly InspectionParts[] = [
    { health: 'healthy' },
    { labels: { ...WEB.labels, 'constellation.check.http': '/' } },
    { labels: { 'constellation.enable': 'true' } },
    { labels: { 'constellation.enable': 'true', 'traefik.enable': 'false' } },
    { ports: { '53/udp': ['0.0.0.0:53'] } },
    { ports: {} },
  ]
  const seen = see(WEB, paused, ...others.map((each, at) => ({ ...WEB, ...each, id: `c-${at}` })))
  t.same([seen.filter((each) => !each.startsWith('passing')), port.looks], [[], 0])
})

t.test('the looks end with the container, and with the source', async (t) => {
  for (const end of ['exit', 'removal', 'stop']) {
    const { starts, timers, port, see, pass } = setUp()
    see(WEB)
    await pass(100)
    if (end === 'stop') starts.stop()
    else see(...(end === 'exit' ? [{ ...WEB, status: 'exited', exitCode: 1 }] : []))
    await turn()
    t.same([timers.pending(), port.changes], [[], 0], end)
  }
})

t.test('a port is closed if it refuses, or hangs up without a word', async (t) => {
  let greet = (_: Socket): unknown => null
  const server = createServer((socket) => greet(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const place = { address: '127.0.0.1', port: (server.address() as AddressInfo).port }
  t.equal(await isClosed(place, systemClock), false, 'it waits for a request')
  const still = new FakeTimers()
  greet = (socket) => socket.end('220 hello\r\n')
  t.equal(await isClosed(place, still), false)
  greet = (socket) => socket.end()
  t.equal(await isClosed(place, still), true)
  greet = (socket) => socket.resetAndDestroy()
  t.equal(await isClosed(place, still), true)
  await once(server.close(), 'close')
  t.equal(await isClosed(place, still), true)
})
