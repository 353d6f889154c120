import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { ContainerAdmission } from '../../../../agent/features/reach/bridge/admission.ts'
import { WAIT_MS, WAITING_MAX } from '../../../../agent/features/reach/bridge/container-gate.ts'
import { translate } from '../../../../providers/docker/catalog/translate.ts'
import { BRIDGE_RANGE, LOOPBACK_RANGE } from '../../../../providers/reach/addresses.ts'
import { PollLog } from '../../../../providers/traefik/polls/polls.ts'
import { capturedLog } from '../../../discovery/mesh/cluster.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { container, type InspectionParts, OPTIONS } from '../../../providers/docker/fixtures.ts'

const ADDRESS = '172.17.0.2'
const naming = (services: string) => ({ labels: { 'constellation.reach.services': services } })

function hostWith(...containers: InspectionParts[]) {
  const clock = Object.assign(new FakeTimers(), {
    wall: (): number => Date.parse('2026-02-01') + clock.now(),
  })
  const options = { containers: 'labelled', range: BRIDGE_RANGE }
  const polls = new PollLog(clock)
  const fates = () => containers.map((parts) => ({ translation: translate(container(parts), OPTIONS) }))
  const views = { containers: { source: { fates } }, traefik: { polls } }
  const { log } = capturedLog()
  const admission = new ContainerAdmission({
    node: 'n1',
    options: () => options,
    isAccessOff: () => false,
    views,
    clock,
    log,
  } as never)
  const admits = (service = 'db'): Promise<boolean> => {
    const answer = admission.admits(ADDRESS, service)
    clock.advance(WAIT_MS)
    return answer
  }
  const found = (services = ['db']) => admission.findings(() => services).map(({ code }) => code)
  return { admission, admits, found, containers, options, polls, clock }
}

t.test('which containers may reach db', async (t) => {
  const member = (service: string) => ({
    labels: {
      'constellation.enable': 'true',
      'constellation.service': service,
      'constellation.replicate': 'redis',
    },
  })
  const guest = { id: 'c2', name: 'guest', mode: 'container:c1', networks: {}, ...naming('db') }
  for (const all of [
    [naming('cache, DB')],
    [naming('*')],
    [{ name: 'constellation-traefik' }],
    [member('db')],
    [{}, guest],
  ])
    t.equal(await hostWith(...all).admits(), true, JSON.stringify(all))
  const others = [
    { ...naming('db'), status: 'exited' },
    { ...naming('db'), networks: { a: '172.18.0.2' } },
  ]
  for (const each of [{}, { name: 'db' }, naming('db2'), naming('true'), member('cache'), ...others])
    t.equal(await hostWith(each).admits(), false, JSON.stringify(each))
})

t.test('a container that the agent has not inspected yet waits, within a bound', async (t) => {
  const { admission, containers, clock, found } = hostWith()
  const waiting = Array.from({ length: WAITING_MAX }, () => admission.admits(ADDRESS, 'db'))
  t.equal(await admission.admits(ADDRESS, 'db'), false)
  clock.advance(2000)
  await turn()
  containers.push(naming('db'))
  clock.advance(100)
  t.same([...new Set(await Promise.all(waiting))], [true])
  t.same(found(), [])
})

t.test('a refused container is a finding for a minute, and does not wait again', async (t) => {
  const { admission, admits, clock, found } = hostWith({})
  t.same(found(), [])
  await admits()
  t.equal(await admission.admits(ADDRESS, 'db'), false)
  t.match(
    admission.findings(() => []),
    [{ code: 'container-not-admitted', seen: /"web" on n1 .*"db"/ }],
  )
  clock.advance(60_000)
  t.same(found(), [])
})

t.test('a poll with a token shows a Traefik, but not whoever gets its address later', async (t) => {
  const { admits, polls, containers, clock } = hostWith()
  const poll = (token: string) =>
    polls.note({ address: `::ffff:${ADDRESS}`, userAgent: '', status: 200, token } as never)
  poll('none')
  t.equal(await admits(), false)
  poll('valid')
  t.equal(await admits(), true)
  containers.push({ startedAt: new Date(clock.wall()).toISOString() })
  t.equal(await admits(), false)
  poll('valid')
  clock.advance(31_000)
  t.equal(await admits(), false)
})

t.test('without the setting all get in, which is a finding only if something is exposed', async (t) => {
  const { admits, found, options, containers } = hostWith(naming('cache'))
  options.containers = null
  t.equal(await admits(), true)
  t.same(found(), ['tunnels-open'])
  t.same(found([]), [], 'no listener')
  t.same(found(['cache']), [], 'it has the label')
  options.range = LOOPBACK_RANGE
  t.same(found(), [], 'no container reaches the range')
  Object.assign(options, { range: BRIDGE_RANGE, containers: 'all' })
  t.same([await admits(), found()], [true, []], 'the operator has chosen it')
  options.containers = null
  containers[0] = { mode: 'host', networks: { host: '' } }
  t.same(found(), [], 'no container is in a bridge')
})
