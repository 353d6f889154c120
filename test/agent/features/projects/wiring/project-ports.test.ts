import t from 'tap'
import { projectPorts } from '../../../../../agent/features/projects/wiring/project-ports.ts'
import { COMPOSE_LABELS } from '../../../../../providers/docker/labels/compose-labels.ts'
import { Listeners } from '../../../../../runtime/listeners.ts'
import { FakeMembership } from '../../../../discovery/catalog/fixtures.ts'

/** The record is that of a group in a split project. */
const SSH = { project: 'app-git', port: 2222, protocol: 'tcp' } as const
const binding = (hostPort: number, more = {}) => ({ hostPort, protocol: 'tcp', hostIp: '0.0.0.0', ...more })
const CONTAINER = {
  id: 'c1',
  startedAt: 'noon',
  state: 'running',
  labels: { [COMPOSE_LABELS.project]: SSH.project },
  bindings: [binding(2222), binding(25)],
}
const published = [2222, 25].map((port) => ({ protocol: 'tcp', first: port, last: port, target: port }))
const RECORD = {
  name: SSH.project,
  partOf: 'app',
  wanted: 'running',
  placement: {},
  forwardsByDefault: true,
  versions: [{ number: 1, shape: { services: [{ name: 'git', published }] } }],
  assignments: [
    ...['n1', 'n2', 'n3'].map((node) => ({ node, version: 1 })),
    { node: 'n4', version: null, role: 'spare' },
  ],
}

function setUp(container = {}, stopping = false) {
  const [stored, seen, membership] = [new Listeners(), new Listeners(), new FakeMembership('n1')]
  const records = new Map<string, object>([[SSH.project, RECORD]])
  const source = {
    fates: () => [{ stopping, translation: { container: { ...CONTAINER, ...container } } }],
    onChange: (listener) => seen.add(listener),
  }
  const store = {
    projects: { values: records },
    reports: { values: new Map([[`${SSH.project}/n1`, { state: 'ready' }]]) },
    onChange: (listener) => stored.add(listener),
  }
  const ports = projectPorts({ membership, views: { containers: { source } } } as never, store as never)
  return { ports, records, membership, stored, seen }
}

t.test('only what the record forwards is admitted', async (t) => {
  const { ports, records } = setUp()
  t.equal(ports.containerOf(SSH), 'c1 noon')
  for (const other of [{ port: 25 }, { port: 22 }, { protocol: 'udp' }, { project: 'app' }] as const)
    t.notOk(ports.isForwarded({ ...SSH, ...other }), JSON.stringify(other))
  records.set(SSH.project, { ...RECORD, forward: ['25'] })
  t.strictSame([ports.containerOf(SSH), ports.containerOf({ ...SSH, port: 25 })], [null, 'c1 noon'])
})

t.test("only the project's running container counts, and only if it has the port", async (t) => {
  for (const other of [
    { state: 'exited' },
    { labels: { [COMPOSE_LABELS.project]: 'other' } },
    { labels: { ...CONTAINER.labels, [COMPOSE_LABELS.oneOff]: 'True' } },
    { bindings: [binding(2222, { hostIp: '127.0.0.1' }), binding(2222, { protocol: 'udp' }), binding(25)] },
    { networkMode: 'host', bindings: [] },
  ])
    t.equal(setUp(other).ports.containerOf(SSH), null, JSON.stringify(other))
  t.equal(setUp({}, true).ports.containerOf(SSH), null, 'it is asked to end')
})

t.test('the hosts are the living ones with a version, and each change is told', async (t) => {
  const { ports, membership, stored, seen } = setUp()
  let changes = 0
  ports.onChange(() => changes++)
  membership.set('n2', { status: 'suspect' })
  membership.set('n3', { status: 'failed' })
  membership.set('n4')
  t.same(ports.hostsOf(SSH.project), [
    { id: 'n1', isSuspect: false, isReady: true },
    { id: 'n2', isSuspect: true, isReady: false },
  ])
  stored.notify()
  seen.notify()
  t.equal(changes, 5)
})

t.test('a host that is told to stop for a move is asked until its successor has a version', async (t) => {
  const { ports, records, membership } = setUp()
  membership.set('n2')
  const hostsBeside = (successor: object) => {
    records.set(SSH.project, { ...RECORD, assignments: [{ node: 'n1', version: null }, successor] })
    return ports.hostsOf(SSH.project).map(({ id }) => id)
  }
  t.same(hostsBeside({ node: 'n2', version: null, role: 'spare' }), ['n1'])
  t.same(hostsBeside({ node: 'n2', version: 1 }), ['n2'])
})
