import t from 'tap'
import { ingressFindings } from '../../../agent/features/load-balancer/findings.ts'
import { zoneFindings } from '../../../agent/features/public-dns/findings.ts'
import {
  remotePollFindings,
  routeFindings,
  unpolledFindings,
} from '../../../agent/features/traefik/findings/rules.ts'
import { diagnose } from '../../../agent/findings/diagnosis.ts'
import { type Finding, finding } from '../../../agent/findings/finding.ts'
import { clockFindings, diskFindings, loadFindings } from '../../../agent/findings/rules/host.ts'
import { memberFindings } from '../../../agent/findings/rules/members.ts'
import { loopbackFindings } from '../../../agent/findings/rules/services.ts'
import { NAT_META } from '../../../discovery/membership/nat.ts'
import { problem } from '../../../providers/traefik/problem.ts'
import { instance } from '../../providers/traefik/fixtures.ts'
import { TABLES } from '../tables.ts'
import {
  addresses,
  checked,
  container,
  DISK,
  dials,
  members,
  ROUTED,
  readiness,
  silent,
} from './situations.ts'

const shown = (...found: (readonly Finding[])[]) =>
  diagnose(TABLES.codes, found.flat()).findings.map(({ severity, id }) => `${severity} ${id}`)

t.test('each cause is a code', async (t) => {
  const causes = [...TABLES.codes.values()].flatMap(({ dependsOn = [] }) => dependsOn)
  t.ok(causes.includes('docker-missing'))
  t.strictSame(
    causes.filter((code) => !TABLES.codes.has(code)),
    [],
  )
})

t.test('no finding is its own cause, so something is always shown', async (t) => {
  const circles = (code: string, path: readonly string[]): readonly string[] =>
    path.includes(code)
      ? [[...path, code].join(' → ')]
      : (TABLES.codes.get(code).dependsOn ?? []).flatMap((cause) => circles(cause, [...path, code]))
  t.same([...TABLES.codes.keys()].flatMap((code) => circles(code, [])).slice(0, 3), [])
})

t.test('sound set-ups that look like broken ones', async (t) => {
  const sound = {
    'a ready node': [...readiness(), ...silent()],
    'one host': memberFindings(members().slice(0, 1), 1),
    'a server and a host behind NAT': memberFindings(
      members()
        .slice(0, 2)
        .map((member, i) => ({ ...member, meta: i === 0 ? {} : NAT_META })),
      2,
    ),
    'two of three hosts': memberFindings(members().slice(0, 2), 3),
    'a cluster on loopback': addresses({
      advertised: '127.0.0.1',
      join: [{ host: 'localhost', ips: ['127.0.0.1'] }],
    }),
    'its own name in the list': addresses({ join: [{ host: 'n4', ips: ['127.0.1.1'] }] }),
    'agents on one bridge': addresses({ advertised: '172.17.0.1', join: [], members: ['172.17.0.2'] }),
    'NAT with a forwarded port': dials(['n1', 'n4', 'ok'], ['n4', 'n1', 'ok', { seenAs: '203.0.113.7' }]),
    'an older release': dials(['n4', 'n1', 'older_release']),
    'a trial in memory': diskFindings('n1', { ...DISK, medium: 'memory', isTrial: true }),
    'a minute between clocks': clockFindings(new Map(Object.entries({ n1: 0, n2: 60_000 }))),
    'a published port': container(ROUTED, '0.0.0.0'),
    'registered on loopback': loopbackFindings(
      [instance({ address: '127.0.0.1' })],
      [{ host: '127.0.0.1', port: 8080 }],
    ),
    'no routes and no Traefik': unpolledFindings(0, [1e9]),
    'Traefik on one host only': unpolledFindings(5, [1e9, 3000]),
    'Traefik in a container': remotePollFindings(
      'n1',
      ['172.17.0.2', '10.0.0.1'].map((address) => ({ address, count: 9, agoMs: 0 })),
      members(),
    ),
  }
  for (const [name, found] of Object.entries(sound)) t.same(found, [], name)
})

t.test('a cause hides only what it explains', async (t) => {
  const closed = dials(['n4', 'n1', 'no_answer'], ['n1', 'n4', 'ok'])
  t.same(shown(closed, silent('n2')), ['fail host-failed:n2', 'fail port-closed:n1'], 'not another host')
  t.same(
    shown(closed, silent('n2', 'n3')),
    ['fail no-quorum', 'fail port-closed:n1'],
    'not a quorum that others have cost',
  )
  t.same(
    shown(loadFindings('n2', 900), silent('n2')),
    ['fail host-failed:n2', 'warn overloaded:n2'],
    'a warning hides no failure',
  )
  const db = finding('check-failing', { node: 'n1', service: 'db', seen: '' })
  t.same(
    shown(container(ROUTED, 'exposed'), [db]),
    ['fail port-not-published:n1:web', 'warn check-failing:n1'],
    'not another service',
  )
  const forbidden = problem(
    'forbidden',
    instance({ service: 'web', node: 'n1' }),
    'traefik.x',
    'leads to an agent',
  )
  t.match(
    shown(
      container(ROUTED, 'exposed'),
      routeFindings([forbidden], () => true),
    ),
    { length: 1, 0: /^fail route-forbidden:n1/ },
    'nobody is advised to publish the port of an image that aims at the agent',
  )
  t.match(diagnose(TABLES.codes, silent('n2')).hidden, [{ id: 'voter-silent:n2', cause: 'host-failed:n2' }])
})

t.test('a host that advertises its outer address has a closed port, not a problem with NAT', async (t) => {
  t.same(shown(dials(['n1', 'n4', 'no_answer'], ['n4', 'n1', 'ok', { seenAs: '10.0.0.4' }])), [
    'fail port-closed:n4',
  ])
})

t.test('a failing check is a failure when no instance is left, under the same id', async (t) => {
  const failing = instance({ node: 'n1', status: 'critical' })
  t.same(shown(checked([failing, instance({ node: 'n2' })], 'a')), ['warn check-failing:n1:alive'])
  t.same(shown(checked([failing], 'b')), ['fail check-failing:n1:alive'])
})

t.test('a name does not become part of a command', async (t) => {
  const [found] = routeFindings(
    [problem('label', instance({ service: 'a; reboot' }), 'traefik.x', 'is wrong')],
    () => false,
  )
  t.match(found?.remedy, '`constellation traefik explain SERVICE`')
})

t.test('floating addresses, zones and conflicts of routes', async (t) => {
  const entry = (state: string, isHeld: boolean, why: string | null = null) =>
    shown(
      ingressFindings('n1', { problem: why, addresses: [{ address: '10.0.0.9', state, note: 'x', isHeld }] }),
    )
  t.same(entry('standby', false), [])
  t.same(entry('conflict', true), ['fail address-conflict::10.0.0.9'])
  t.same(entry('unable', false), ['warn address-unable:n1:10.0.0.9'])
  t.same(entry('here', true, 'refused'), ['fail entry-down:n1'])
  const zone = {
    zone: 'z',
    provider: 'rfc2136',
    detail: 'x',
    pending: 0,
    problems: [{ name: 'a.z', message: 'foreign' }],
  }
  t.same(shown(zoneFindings([{ ...zone, state: 'failing' }])), ['fail zone-failing::z'])
  t.same(shown(zoneFindings([{ ...zone, state: 'held' }])), [
    'warn zone-record::z:a.z',
    'warn zone-waiting::z',
  ])
  t.same(shown(routeFindings([problem('conflict', instance({ node: 'n1' }), 'x', 'differs')], () => false)), [
    'warn route-conflict:n1:web:x',
  ])
})

t.test('an agent that hangs is named before the membership suspects it', async (t) => {
  t.same(shown(dials(['n4', 'n1', 'no_agent'])), ['warn host-suspect:n1'])
  t.same(shown(dials(['n4', 'n1', 'no_agent']), silent('n1')), ['fail host-failed:n1'], 'and only once')
  t.same(shown(dials(['n4', 'n1', 'no_agent'], ['n1', 'n4', 'ok'])), [], 'one that answers was only busy')
})
